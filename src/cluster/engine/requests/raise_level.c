#include "cluster/engine/requests/raise_level.h"

#include "cluster/engine/members/member_reports.h"
#include "cluster/engine/requests/settled_leader.h"
#include "cluster/engine/requests/writes.h"
#include "cluster/membership/member_table.h"
#include "data/codec/command.h"

/* A member that is alone has applied all entries at its start, and must not wait to be settled,
 * because it serves before its next turn. */
static bool leads_with_whole_state(const struct engine_env *env, const struct state_machine *state)
{
    const struct consensus *c = env->consensus;
    bool has_replayed_all = consensus_sole_voter(c) && state->index >= state->replayed_index &&
                            consensus_last_index(c) <= state->replayed_index + 1;
    return leads_with_all_applied(env, state) ||
           (consensus_role(c) == CONSENSUS_LEADER && has_replayed_all);
}

/* The entries of an earlier leader may have founded the cluster at a lower level. To found it again
 * would finish its upgrade unasked. */
bool raise_level_must_wait(const struct engine_env *env, const struct state_machine *state)
{
    const struct consensus *c = env->consensus;
    return state->members.table.level == 0 && consensus_role(c) == CONSENSUS_LEADER &&
           consensus_term(c) > FOUNDING_TERM + 1 && !leads_with_whole_state(env, state);
}

/* Only the first level costs a store index, as the cluster's version does in etcd. */
static void propose_level(struct writes *writes, uint32_t level)
{
    const struct command c = {.kind = COMMAND_LEVEL, .level = level};
    writes_add_own(writes, command_encode(&c));
}

/* The newest, unless one of the founders is known to be too old for it. */
static uint32_t founding_level(const struct member_reports *reports)
{
    for (unsigned i = 0; i < reports->n; i++) {
        const struct known_peer *peer = &reports->peers[i];
        if (peer->has_report && strverscmp(peer->report.version, FEATURE_LEVEL_SINCE) < 0)
            return FEATURE_LEVEL_USED;
    }
    return FEATURE_LEVEL;
}

void raise_level_propose(const struct engine_env *env, const struct state_machine *state,
                         struct member_reports *reports, struct writes *writes)
{
    uint32_t level = state->members.table.level;
    if (level == 0) {
        if (consensus_role(env->consensus) == CONSENSUS_LEADER) {
            propose_level(writes, FEATURE_LEVEL_FIRST);
            propose_level(writes, founding_level(reports));
        }
    } else if (level < FEATURE_LEVEL_USED && leads_with_whole_state(env, state) &&
               member_reports_are_all_up(reports)) {
        propose_level(writes, FEATURE_LEVEL_USED);
    } else if (level < FEATURE_LEVEL_BASE) {
        propose_level(writes, FEATURE_LEVEL_BASE);
    }
}
