#include "cluster/engine/time/lost_leases.h"

#include "cluster/engine/common/env.h"
#include "cluster/engine/requests/writes.h"

#define ENDS_MAX 500 /* in one turn */
/* A search visits all leases. This pause for each keeps searches to a few percent of the time. */
#define PAUSE_PER_LEASE_NS 10000

uint64_t lost_leases_deadline_ns(const struct lost_leases *l)
{
    if (l->seen_losses == l->state->lease_losses ||
        consensus_role(l->env->consensus) != CONSENSUS_LEADER)
        return UINT64_MAX;
    return l->next_ns;
}

void lost_leases_turn(struct lost_leases *l)
{
    if (lost_leases_deadline_ns(l) > l->env->now_ns)
        return;

    const struct lease_table *leases = store_leases(l->state->store);
    unsigned ended = 0;

    for (uint32_t i = 0; i < leases->n && ended < ENDS_MAX; i++) {
        const struct lease *lease = leases->heap[i];

        if (lease->n_bound == 0 || !store_has_lost(l->state->store, lease))
            continue;

        const struct command end = {
            .kind = COMMAND_LEASE,
            .lease = {.verb = LEASE_END, .created = lease->created, .key = lease_key(lease)}};

        writes_add_own(l->writes, command_encode(&end));
        ended++;
    }
    l->next_ns = l->env->now_ns + (uint64_t)leases->n * PAUSE_PER_LEASE_NS;
    if (ended < ENDS_MAX)
        l->seen_losses = l->state->lease_losses;
}
