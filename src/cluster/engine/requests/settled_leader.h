/* A new leader may not have applied the entries of earlier terms yet, so it cannot conclude from
 * its state that something has never happened. Engine thread only. */
#pragma once

#include "cluster/engine/common/env.h"
#include "cluster/state/state_machine.h"

static inline bool leads_with_all_applied(const struct engine_env *env,
                                          const struct state_machine *state)
{
    const struct consensus *c = env->consensus;
    return consensus_role(c) == CONSENSUS_LEADER && consensus_settled(c) &&
           state->index >= consensus_commit_index(c);
}
