/* holder: renews a lease while a command runs, and stops the command if the lease is lost. */
#pragma once

#include "client/lease/lease.h"
#include "client/lease/lock_job.h"

/* The caller sets `lease`, `sets_fence` and `debug`, and frees `why_lost`. */
struct holder {
    struct lease *lease;
    struct lock_job job;
    int timer;
    bool sets_fence, debug, refused, lost;
    struct buf why_lost; /* printed when the job is over: standard error may block */
};

/* Returns a text such as "pid 4711 on web1". Clients would take HOST:PID for an address. */
const char *holder_name(void);
/* Returns the value of a lock: that of --value, or the name of the holder. */
const char *holder_value(const struct opts *o);
/* Runs the command to its end. Returns 0, or errno if it could not be started. */
int holder_run(struct holder *h, const char *const *command) CP_MUST_CHECK;
