/* job_walk: the jobs of a queue in the order of their names, with their claims. Any thread.
 *
 * Thousands of running or delayed jobs can come before the first free one. So the member remembers
 * long runs of claimed jobs, each with the index at which it has seen them. A page of the tree that
 * has not been written since then still has the same jobs or claims, and a later walk jumps over
 * it. That is exact, and makes the cost depend on the changes instead of the length of the run. */
#pragma once

#include "base/proto/queue_names.h"
#include "data/store/read.h"

#include <pthread.h>

/* At `index`, each job from `first` to `last` had a claim. */
struct job_run {
    uint64_t queue_hash, index;
    char first[QUEUE_NAME_DIGITS], last[QUEUE_NAME_DIGITS];
};

struct job_runs {
    pthread_mutex_t lock;
    struct job_run known[64];
};

struct job_walk {
    const struct node *dir;
    struct read_cursor jobs, claims;
    const struct node *claim; /* the one that `claims` has returned last */
    uint64_t queue_hash, version_index;
};

/* Returns false if `queue` is no directory. The walk is then empty. */
bool job_walk_begin(struct job_walk *w, const struct version *v, struct span queue);
/* Goes on after the job with that name, whether there is one or not. The name may be empty. */
void job_walk_seek(struct job_walk *w, struct span name);
/* Returns the next job, or NULL. Sets `*claim`, to NULL if the job is free. */
const struct node *job_walk_next(struct job_walk *w, const struct node **claim);
const struct node *job_walk_next_free(struct job_walk *w, struct job_runs *runs);
/* Returns the next job that has a claim, and sets `*claim`. It passes no free job, and so cannot be
 * mixed with the two functions above. */
const struct node *job_walk_next_claimed(struct job_walk *w, const struct node **claim);
