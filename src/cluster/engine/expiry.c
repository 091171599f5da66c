#include "cluster/engine/expiry.h"

#include "cluster/engine/env.h"
#include "cluster/engine/writes.h"
#include "cluster/state/state_machine.h"

#define EXPIRE_MAX 500 /* nodes one command may remove: 2 to 3 ms of the engine */

uint64_t expiry_deadline_ns(const struct engine_env *env, const struct state_machine *state,
                            const struct writes *writes)
{
    int64_t expiry = state_machine_next_expiry(state);
    if (writes->expiring || expiry == STORE_NEVER ||
        consensus_role(env->consensus) != CONSENSUS_LEADER)
        return UINT64_MAX;
    int64_t now = cluster_time_now(env->time);
    uint64_t due = 0;
    if (expiry > now)
        due = clock_mono_ns(env->clock) + ((uint64_t)expiry - (uint64_t)now);
    uint64_t retry = writes->forwarding.retry_ms * (uint64_t)NS_PER_MS;
    return due > retry ? due : retry;
}

void expiry_turn(const struct engine_env *env, const struct state_machine *state,
                 struct writes *writes)
{
    if (expiry_deadline_ns(env, state, writes) > env->now_ns)
        return;
    struct command c = {.kind = COMMAND_EXPIRE, .expire_max = EXPIRE_MAX};
    writes_add_own(writes, command_encode(&c));
    writes->expiring = true;
}
