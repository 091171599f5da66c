/* When a follower counts as caught up after its start. The test plays the leader. */
#include "engine_rig.h"

#include "cluster/engine/parts_priv.h"
#include "data/codec/command.h"

#define LEADER 7
#define TERM   100

static uint64_t last_term; /* of the follower's log */

/* Sends the next write, which is of WRITE_TERM, from a leader of LEADER_TERM that has committed
 * AHEAD more entries after it. */
static void send_write_of(uint64_t write_term, uint64_t leader_term, uint64_t ahead)
{
    struct engine *e = fx.engine;
    struct command write = {.kind = COMMAND_STORE, .op = fx_put("/k", "v")};
    struct peer_message *m = peer_message_new(PEER_APPEND, LEADER, e->env.self, 1);
    struct frame *f = frame_new(FRAME_MESSAGE, LEADER, e->env.self);

    m->append.prev_index = consensus_last_index(e->env.consensus);
    m->append.prev_term = last_term;
    m->append.commit = m->append.prev_index + 1 + ahead;
    m->append.entries[0] = (struct log_entry){
        .term = write_term, .type = ENTRY_COMMAND, .payload = command_encode(&write)};
    m->term = leader_term;
    last_term = write_term;
    f->message = m;
    engine_receive(e, f);
    do
        engine_step(e);
    while (wal_step(e->env.wal));
}

static void send_write(uint64_t ahead)
{
    send_write_of(TERM, TERM, ahead);
}

static uint64_t newest_index(void)
{
    return store_index(engine_store(fx.engine));
}

/* The rig's member starts alone, so it is current at once, and has to forget that. */
static void setup(void)
{
    fx_setup_clocked();
    ck_assert(engine_is_current(fx.engine, newest_index()));
    last_term = consensus_term(fx.engine->env.consensus);
    send_write(0);
    fx.engine->published.current_index = fx.engine->published.goal_index = UINT64_MAX;
}

TEST_DEFAULTS(.setup = setup, .teardown = fx_teardown);

TEST(a_follower_becomes_current_although_the_leader_stays_ahead)
{
    for (unsigned writes = 1; writes <= 5; writes++) {
        send_write(2);
        ck_assert(engine_is_ready(fx.engine, newest_index()));
        ck_assert_int_eq(engine_is_current(fx.engine, newest_index()), writes >= 3);
        ck_assert_int_eq(engine_is_current(fx.engine, newest_index() - 1), writes >= 4);
    }
}

TEST(the_commit_index_of_a_new_leader_counts_only_with_an_entry_of_its_term)
{
    send_write_of(TERM, TERM + 1, 0);
    ck_assert(!engine_is_current(fx.engine, newest_index()));
    send_write_of(TERM + 1, TERM + 1, 0);
    ck_assert(engine_is_current(fx.engine, newest_index()));
}
