/* Some clusters are founded at the feature level of the last release, and an operator finishes
 * their upgrade at any moment of the run. Keys must have their new facts from that entry on, and
 * none before it. */
#include "engines.h"

#include "base/mem.h"
#include "cluster/engine/requests/raise_level.h"
#include "data/store/node.h"

static bool is_proposed;
static uint64_t finished_index = NEVER; /* the store index at which keys began to have facts */

void __wrap_raise_level_propose(const struct engine_env *env, const struct state_machine *state,
                                const struct member_reports *reports, struct writes *writes);
void __real_raise_level_propose(const struct engine_env *env, const struct state_machine *state,
                                const struct member_reports *reports, struct writes *writes);

void __wrap_raise_level_propose(const struct engine_env *env, const struct state_machine *state,
                                const struct member_reports *reports, struct writes *writes)
{
    static const struct member_reports old_founder = {
        .n = 1, .peers = {{.has_report = true, .report.version = "3.0.0"}}};
    __real_raise_level_propose(env, state, sim->weather.upgrades ? &old_founder : reports, writes);
}

static void on_done(struct proposal *p)
{
    is_proposed = false;
    buf_fini(&p->cause);
    mem_free(p);
}

void upgrade_probe(void)
{
    if (!sim->weather.upgrades || finished_index != NEVER || is_proposed || sim->settling ||
        sim->now < sim_mix(sim->seed, 0x17) % sim->chaos_end)
        return;
    struct sim_member *m = member_any();
    if (m == NULL || engine_level(m->engine) < FEATURE_LEVEL_USED)
        return;
    struct proposal *p = mem_zalloc(sizeof(*p));
    p->done = on_done;
    p->command = command_encode(&(struct command){.kind = COMMAND_LEVEL, .level = FEATURE_LEVEL});
    is_proposed = engine_propose(m->engine, &p);
    if (is_proposed) {
        member_post(m);
        return;
    }
    blob_unref(p->command);
    mem_free(p);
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
