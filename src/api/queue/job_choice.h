/* job_choice: which job of a queue a request of this member tries to take. Any thread.
 *
 * The choice is made in the member's own copy, and the transaction that takes the job tests it. So
 * a wrong choice does no harm, but it costs a log entry. Two rules make that rare:
 *
 * - A chosen job is reserved until its transaction has ended, and the other requests of this member
 *   pass it over.
 * - Members know nothing of each other's choices. So each job has a home member, and a member that
 *   has lost a job of a queue in the last second prefers its own among the first JOB_CHOICE_WINDOW
 *   free ones. It takes the job of another member only if that is old, or if the window is full,
 *   because that member may have no workers.
 *
 * A member that has not lost takes the free job that has waited longest. One that has had an
 * attempt has waited since then, so it cannot block the others. It keeps its name all the same,
 * which a late receipt needs, and by which a worker can tell that it has seen the job before. With
 * more such jobs than the window holds, the order is only roughly that, but each gets its turn. */
#pragma once

#include "api/queue/job_walk.h"

#include <stdatomic.h>

#define JOB_CHOICE_WINDOW 64

struct job_reservation {
    _Atomic uint64_t job_index;
    _Atomic uint64_t taken_index; /* older versions still show the last job as free */
};

struct job_contest {
    _Atomic uint64_t queue_hash, end_ns;
    _Atomic unsigned rank, members;
};

/* Starts zeroed. */
struct job_choices {
    /* A job that is pushed out of its slot can be chosen twice, which only costs an attempt. */
    struct job_reservation reservations[16381];
    struct job_contest contests[256];
    _Atomic uint64_t second_windows[1024]; /* the name after which each begins */
};

/* Reserves and returns a free job of the directory `queue`, or returns NULL. A job is old if it was
 * written at or before `old_index`. */
const struct node *job_choice_reserve(struct job_choices *c, struct job_runs *runs,
                                      const struct version *v, struct span queue,
                                      uint64_t old_index);
/* Reserves a job that is free in `v`. Returns false if another request has it. */
bool job_choice_reserve_this(struct job_choices *c, const struct version *v,
                             const struct node *job);
/* Ends the reservation of the job with this modifiedIndex. `taken_index` is the index at which this
 * member has taken the job, or 0. */
void job_choice_release(struct job_choices *c, uint64_t job_index, uint64_t taken_index);
/* Notes that somebody else has been quicker. This member has the place `rank` among `members`. */
void job_choice_note_loss(struct job_choices *c, struct span queue, unsigned rank,
                          unsigned members);
