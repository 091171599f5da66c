/* Runs a health command without blocking. The caller decides when, and what the results mean.
 *
 * A run lasts from prober_start until prober_check returns another result than PROBER_RUNNING.
 * The command reads nothing, and what it prints stays out of our log. A zeroed prober is idle. */
#pragma once

#include "client/program/program_job.h"

#define PROBER_TIMEOUT_MS 5000 /* a longer run is killed, and has failed */

enum prober_result { PROBER_RUNNING, PROBER_PASSED, PROBER_FAILED };

struct prober {
    bool is_running;
    struct err failure;   /* of the last run: "health command exited with status 22" */
    struct buf last_line; /* that the last run printed, with a NUL; may be empty, or a secret */
    /* private: a running prober must not move */
    const char *words[4];
    struct program_job job;
};

/* Starts `command` with sh, and cancels an earlier run. Returns PROBER_RUNNING or PROBER_FAILED. */
enum prober_result prober_start(struct prober *p, const char *command) CP_MUST_CHECK;
/* Becomes readable when prober_check has work, also at the time limit. It differs from run to run,
 * and is -1 between them. */
int prober_fd(const struct prober *p);
/* Only during a run. Never waits. */
enum prober_result prober_check(struct prober *p) CP_MUST_CHECK;
/* Kills the command, if it runs. */
void prober_cancel(struct prober *p);
/* Cancels, too. */
void prober_fini(struct prober *p);
