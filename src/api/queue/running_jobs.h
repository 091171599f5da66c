/* running_jobs: finds the jobs of a queue that workers have. Any thread.
 *
 * Their claims lie among those of the delayed jobs, of which there can be millions. So the member
 * remembers the result for a few queues, with its index. A page of the tree that has not been
 * written since then still has the same claims, and the next search jumps over it. That makes the
 * cost depend on the running jobs and on the changes. */
#pragma once

#include "base/blob.h"
#include "base/proto/queue_names.h"

#include <pthread.h>

struct version;

struct running_job {
    char name[QUEUE_NAME_DIGITS];
    uint32_t worker_hash; /* see running_jobs_hash */
};

struct running_list {
    uint64_t queue_hash, index; /* 0: this place is empty */
    struct blob *jobs;          /* an array of struct running_job */
};

struct running_lists {
    pthread_mutex_t lock;
    struct running_list lists[16];
};

/* Starts zeroed. */
struct running_jobs {
    struct running_job *items; /* in the order of their names */
    size_t count;
};

/* The result has the names in the claims, whose jobs may be gone. It can be newer than `v`, so look
 * each job up. */
void running_jobs_find(struct running_jobs *out, struct running_lists *known,
                       const struct version *v, struct span queue);
void running_jobs_fini(struct running_jobs *jobs);
uint32_t running_jobs_hash(struct span worker);
