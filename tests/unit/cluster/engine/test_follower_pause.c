/* memory_use: when a follower leaves out large entries, and that it takes them once its disk is
 * done. The test plays the leader. */
#include "engine_rig.h"
#include "job_step.h"

#include "base/mem.h"
#include "base/memory/memory.h"
#include "cluster/engine/parts_priv.h"
#include "data/codec/command.h"

#define LEADER 7
#define TERM   100
#define LARGE  (600 * 1024)
#define SMALL  (400 * 1024)

static struct memory_budget budget;
static uint64_t last_term; /* of the follower's log */

static void sync_log(void)
{
    do
        engine_step(fx.engine);
    while (wal_step(fx.engine->env.wal));
}

static void finish_writing(void)
{
    do
        sync_log();
    while (job_step(&fx.engine->jobs));
}

/* Sends the next entry, and returns whether the follower has taken it. A follower that gets an
 * entry which IS_COMMITTED already is catching up. */
static bool takes(size_t value_bytes, bool is_committed)
{
    static const char value[LARGE];
    const struct engine_env *env = &fx.engine->env;
    uint64_t last = consensus_last_index(env->consensus);
    struct command c = {.kind = COMMAND_STORE, .op = fx_refused("")};
    c.op.value = span_make(value, value_bytes);

    struct frame *f = frame_new(FRAME_MESSAGE, LEADER, env->self);
    struct peer_message *m = f->message = peer_message_new(PEER_APPEND, LEADER, env->self, 1);
    m->term = TERM;
    m->append.prev_index = last;
    m->append.prev_term = last_term;
    m->append.commit = is_committed ? last + 1 : last;
    m->append.entries[0] =
        (struct log_entry){.term = TERM, .type = ENTRY_COMMAND, .payload = command_encode(&c)};
    engine_receive(fx.engine, f);
    engine_step(fx.engine);
    return consensus_last_index(env->consensus) > last;
}

static void setup(void)
{
    static const struct wire wire = {.peers = fx_ignore_peers, .send = fx_discard_frame};
    fx_setup_stepped(&wire);
    fx_stop();
    memory_budget_init(&budget, 1024 * MIB);
    fx.memory = &budget;
    fx.snapshot_count = 20;
    fx_fake = (struct fx_clock){.mono = NS_PER_S};
    fx_start_on(&fx_fake_clock);
    finish_writing();
    last_term = consensus_term(fx.engine->env.consensus);
    ck_assert(takes(1, true));
    last_term = TERM;
    finish_writing();
}

TEST_DEFAULTS(.setup = setup, .teardown = fx_teardown);

static void begin_log_write(void)
{
    ck_assert(takes(1, true));
}

static void begin_snapshot(void)
{
    while (fx.engine->snapshots.job == NULL) {
        begin_log_write();
        sync_log();
    }
}

static const struct {
    void (*prepare_disk)(void);
    size_t value_bytes;
    bool is_committed, is_overrun, has_room, pauses;
} rows[] = {
    {begin_log_write, LARGE, .is_committed = true, .pauses = true},
    {begin_snapshot, LARGE, .is_committed = true, .pauses = true},
    {begin_log_write, LARGE, .is_overrun = true, .pauses = true},
    {finish_writing, LARGE, .is_committed = true, .is_overrun = true},
    {begin_log_write, SMALL, .is_committed = true},
    {begin_log_write, LARGE, .is_committed = true, .has_room = true},
    {begin_log_write, LARGE, .is_committed = false}, /* the cluster may be waiting for it */
};

TEST(a_pause_ends_although_memory_stays_short, .times = CP_COUNT(rows))
{
    rows[_i].prepare_disk();
    if (rows[_i].is_overrun)
        budget.overrun_until_ms = UINT64_MAX;
    mem_trim();
    if (!rows[_i].has_room) /* the entry fits, but not all its copies */
        budget.limit_bytes = memory_resident() + 4 * rows[_i].value_bytes;

    /* A build with a sanitizer has no ceiling, and must never pause. */
    if (rows[_i].pauses && memory_ceiling(&budget) != UINT64_MAX) {
        ck_assert(!takes(rows[_i].value_bytes, rows[_i].is_committed));
        ck_assert(!takes(rows[_i].value_bytes, rows[_i].is_committed));
        finish_writing();
    }
    ck_assert(takes(rows[_i].value_bytes, rows[_i].is_committed));
}
