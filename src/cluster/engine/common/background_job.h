/* background_job: work beside the engine, such as writing a snapshot: a thread of its own each, or,
 * in a stepped engine, a queue that whoever steps it works off. Engine thread, but for run(). */
#pragma once

#include "base/mailbox.h"

#include <pthread.h>

struct job_runner {
    struct mailbox *box; /* gets the mail of each job that has ended */
    bool stepped;
    struct job *waiting; /* stepped: oldest first */
};

/* Embedded in what the work needs. */
struct job {
    struct mail mail; /* of a kind of the owner's: posted when run() has returned */
    void (*run)(struct job *j);
    int nice;                  /* of its thread */
    struct job_runner *runner; /* from here on: background_job.c's own */
    pthread_t thread;
    struct job *next; /* stepped, behind this one */
};

/* Not engine thread's business any more until its mail comes. 0 or -errno. */
int job_start(struct job_runner *r, struct job *j) CP_MUST_CHECK;
/* Waits until run() has returned; the mail may still be in the box. To be called once for each that
 * was started. */
void job_join(struct job *j);
