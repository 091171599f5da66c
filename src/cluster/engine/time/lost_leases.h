/* A lease is lost when a plain write deletes or replaces its key. Applying that write leaves the
 * bound keys, and must go on doing so, since a stored log must give the same tree again. So the
 * leader ends such a lease with an entry of its own. Engine thread only. */
#pragma once

#include "cluster/state/state_machine.h"

struct engine_env;
struct writes;

struct lost_leases {
    const struct engine_env *env;
    const struct state_machine *state;
    struct writes *writes;
    uint64_t seen_losses; /* of the state machine, at the last complete search */
    uint64_t next_ns;     /* monotonic: no search before it */
};

/* Once a turn, before the writes are submitted. */
void lost_leases_turn(struct lost_leases *l);
/* When a turn is due for it, monotonic; UINT64_MAX: never. */
uint64_t lost_leases_deadline_ns(const struct lost_leases *l);
