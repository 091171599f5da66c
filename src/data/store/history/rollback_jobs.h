/* rollback_jobs: what the plan of a rollback means for the queues below its key.
 *
 * A job is a permanent key, so rollback.h treats it like a setting. But a job that comes back is
 * run a second time, and one that is deleted is never run. And the delay of a job is a key with a
 * ttl, which rollback.h leaves alone. For a reader with a pinned version. */
#pragma once

#include "data/store/history/rollback_change.h"

/* Starts zeroed. */
struct rollback_jobs {
    /* A job below the key that the plan would delete, or that it would bring back although it has
     * left its queue by itself, and not with its directory. Borrows from the version. */
    struct span example;
    /* A write of the claim for each job of the plan's transaction that comes back before it is due,
     * and one of its note, which tells from when on it waits. The notes also have the reason of
     * any job that comes back. They own their paths and values. */
    struct txn_list delays, notes;
    size_t notes_bytes;
};

/* Both look at the finished plan of R for KEY. They return V2_OK, or V2_NO_MEMORY if a past tree
 * needs more than R allows. */

/* Sets OUT->example, or leaves it empty if there is no such job. */
enum v2_code rollback_jobs_find(struct rollback_jobs *out, const struct rollback_change *r,
                                const struct version *v, struct span key);
/* Sets OUT->delays and OUT->notes. It also fails as past_resolve does, if the history lacks a
 * delay. */
enum v2_code rollback_jobs_plan_delays(struct rollback_jobs *out, const struct rollback_change *r,
                                       const struct version *v, struct span key, struct buf *cause);
void rollback_jobs_fini(struct rollback_jobs *jobs);
