/* A job that is deleted by hand, or that expires, leaves its hidden keys
 * (base/proto/queue_names.h). Applying that write must go on leaving them, since a stored log must
 * give the same tree again. So the leader deletes them with an entry of its own. Engine thread
 * only. */
#pragma once

#include "cluster/state/state_machine.h"

struct writes;

struct job_leftovers {
    const struct state_machine *state;
    struct writes *writes;
    struct buf jobs; /* each key, followed by its length as a size_t */
};

/* Call it for each removed key, once that change is published. */
void job_leftovers_note(struct job_leftovers *l, struct span key);
/* Once a turn, before the writes are submitted. */
void job_leftovers_turn(struct job_leftovers *l);
/* When a turn is due for it, monotonic; UINT64_MAX: never. */
uint64_t job_leftovers_deadline_ns(const struct job_leftovers *l);
void job_leftovers_fini(struct job_leftovers *l);
