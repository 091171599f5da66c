/* How long a leader waits for a member to call, before it raises the feature level without it. */
#include "engine_rig.h"

#include "cluster/engine/parts_priv.h"
#include "data/codec/command.h"

#define STANDBY 7

static void pass(uint64_t ms)
{
    fx_fake.mono += ms * NS_PER_MS;
    fx_fake.wall += (int64_t)(ms * NS_PER_MS);
    for (unsigned turns = 0; turns < 5; turns++) {
        do
            engine_step(fx.engine);
        while (wal_step(fx.engine->env.wal));
    }
}

static void add_member(uint64_t id, const char *url)
{
    fx_propose_command(
        &(struct command){.kind = COMMAND_MEMBER_ADD,
                          .member = {.id = id, .n_peer_urls = 1, .peer_urls = {span_of(url)}}});
    pass(0);
    ck_assert_uint_eq(fx.n_done, 1);
    ck_assert_ptr_nonnull(member_find(&fx.engine->state.members.table, id));
    fx_free_done();
}

static void increment(void)
{
    fx_propose((struct store_op){.verb = OP_INCR, .path = SPAN("/n"), .value = SPAN("1")});
    pass(0);
}

static void check_outcome(enum v2_code code)
{
    ck_assert_uint_eq(fx.n_done, 1);
    ck_assert_int_eq(fx.done[0]->code, code);
    fx_free_done();
}

/* The member has led for long, and has just got a standby. */
static void setup(void)
{
    fx_setup_clocked();
    pass(0);
    pass(10000);
    add_member(STANDBY, "http://new:2380");
}

TEST_DEFAULTS(.setup = setup, .teardown = fx_teardown);

TEST(a_new_member_gets_time_to_call)
{
    increment();
    pass(1400);
    ck_assert_uint_eq(fx.n_done, 0);
    pass(100);
    check_outcome(V2_OK);
}

TEST(a_leader_that_has_just_started_waits_again)
{
    pass(10000);
    fx_stop();
    fx_start_on(&fx_fake_clock);
    fx_fake.mono += 10000 * (uint64_t)NS_PER_MS; /* as if it had much data to load */
    increment();
    pass(1400);
    ck_assert_uint_eq(fx.n_done, 0);
    pass(100);
    check_outcome(V2_OK);
}

TEST(a_member_that_has_had_its_time_delays_nothing)
{
    pass(1500);
    increment();
    check_outcome(V2_OK);
}

TEST(an_old_member_that_calls_in_time_refuses_also_while_it_is_away)
{
    increment();
    pass(1400);
    engine_peer_level(fx.engine, STANDBY, 1);
    pass(0);
    check_outcome(V2_NOT_SUPPORTED);
    engine_peer_level(fx.engine, STANDBY, 0);
    pass(0);
    pass(10000);
    increment();
    check_outcome(V2_NOT_SUPPORTED);
}
