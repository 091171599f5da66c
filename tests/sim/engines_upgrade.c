/* Some clusters are founded at feature level 5, and may rise by themselves from any moment of the
 * run on. Keys must have their new facts from that entry on, and none before it. */
#include "engines.h"

#include "cluster/engine/requests/raise_level.h"
#include "cluster/engine/requests/writes.h"
#include "data/store/node.h"

static uint64_t finished_index = NEVER; /* the store index at which keys began to have facts */

void __wrap_raise_level_propose(const struct engine_env *env, const struct state_machine *state,
                                struct member_reports *reports, struct writes *writes);
void __real_raise_level_propose(const struct engine_env *env, const struct state_machine *state,
                                struct member_reports *reports, struct writes *writes);

static void propose_level(struct writes *writes, uint32_t level)
{
    const struct command c = {.kind = COMMAND_LEVEL, .level = level};
    writes_add_own(writes, command_encode(&c));
}

/* Until their moment, the members act as those of 3.0.0 did. */
void __wrap_raise_level_propose(const struct engine_env *env, const struct state_machine *state,
                                struct member_reports *reports, struct writes *writes)
{
    uint32_t level = state->members.table.level;
    if (!sim->weather.upgrades || sim->now >= sim_mix(sim->seed, 0x17) % sim->chaos_end) {
        __real_raise_level_propose(env, state, reports, writes);
    } else if (level == 0 && consensus_role(env->consensus) == CONSENSUS_LEADER) {
        propose_level(writes, FEATURE_LEVEL_FIRST);
        propose_level(writes, FEATURE_LEVEL_BASE);
    } else if (level != 0 && level < FEATURE_LEVEL_BASE) {
        propose_level(writes, FEATURE_LEVEL_BASE);
    }
}

void upgrade_applied(const struct sim_member *m)
{
    if (finished_index != NEVER || m->engine->state.members.table.level < FEATURE_LEVEL_FACTS)
        return;
    finished_index = store_index(m->engine->state.store);
    sim->total.upgrades += sim->weather.upgrades;
    sim_say(1, "keys have facts after store index %lu", finished_index);
}

/* A refresh moves the index of a key without writing it, so a key with a TTL may stay undated. */
void upgrade_check_key(const struct node *n)
{
    if (sim->opt.mistakes) /* such a run does not follow the log */
        return;
    bool is_new = n->modified > finished_index;
    if (is_new ? n->written_s == 0 && !node_is_timed(n) : n->written_s != 0 || n->mode != 0)
        sim_fail("FACTS a key of store index %lu has time %u and mode %u; they began after %lu",
                 n->modified, n->written_s, n->mode, finished_index);
}
