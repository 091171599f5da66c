/* time_notes: keeps the note of the cluster's time up to date, from which the next start of this
 * member goes on. A job writes it, so that a frozen disk does not stop the engine. Engine thread
 * only. */
#pragma once

#include "cluster/engine/common/background_job.h"
#include "storage/disk/time_note.h"

struct engine_conf;
struct engine_env;
struct state_machine;

struct time_notes {
    const struct engine_env *env;
    const struct engine_conf *conf;
    const struct state_machine *state;
    struct time_file file;
    struct job_runner *jobs;
    struct job job;
    struct time_note last; /* what the job writes, or has written */
    int rv;                /* of the last write */
    uint64_t due_ms;       /* no write before this; UINT64_MAX while the job runs */
};

/* Reads the note of the last run into N->last. Without the file the member runs as well. */
void time_notes_open(struct time_notes *n);
/* Once a turn. */
void time_notes_turn(struct time_notes *n);
/* For MAIL_TIME_NOTE. */
void time_notes_ended(struct time_notes *n);
/* Waits for the job, and writes the last note. */
void time_notes_close(struct time_notes *n);
