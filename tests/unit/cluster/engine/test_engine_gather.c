/* engine: when a leader lets a small batch wait for more writes. The test plays the follower. */
#include "engine_rig.h"

#include "base/mem.h"
#include "cluster/engine/parts_priv.h"

enum { FOLLOWER = 2, GATHER_MS = 4 };

static uint64_t sent_index; /* the last entry that the follower has got */
static unsigned batches;    /* the messages that brought it new entries */

static bool send_to_follower(void *ctx, uint64_t to, struct frame **f)
{
    (void)ctx;
    (void)to;
    if ((*f)->type == FRAME_MESSAGE && (*f)->message->type == PEER_APPEND) {
        const struct peer_append *a = &(*f)->message->append;
        if (a->prev_index + a->n > sent_index) {
            sent_index = a->prev_index + a->n;
            batches++;
        }
    }
    frame_free(*f);
    *f = NULL;
    return true;
}

static void sync_log(void)
{
    while (wal_step(fx.engine->env.wal))
        continue;
}

static void acknowledge(void)
{
    const struct engine_env *env = &fx.engine->env;
    struct frame *f = frame_new(FRAME_MESSAGE, FOLLOWER, env->self);
    f->message = peer_message_new(PEER_APPEND_RESULT, FOLLOWER, env->self, 0);
    f->message->term = consensus_term(env->consensus);
    f->message->append_result.last_index = sent_index;
    engine_receive(fx.engine, f);
}

/* N writes come together. */
static void write_keys(unsigned n)
{
    for (unsigned i = 0; i < n; i++)
        fx_propose(fx_put("/k", "v"));
    engine_step(fx.engine);
}

static void commit_what_was_sent(void)
{
    sync_log();
    acknowledge();
    engine_step(fx.engine);
}

static uint64_t uncommitted(void)
{
    const struct consensus *c = fx.engine->env.consensus;
    return consensus_last_index(c) - consensus_commit_index(c);
}

static void setup_alone(void)
{
    static const struct wire wire = {.peers = fx_ignore_peers, .send = send_to_follower};
    fx_setup_stepped(&wire);
    fx_stop();
    fx_fake = (struct fx_clock){.mono = NS_PER_S};
    fx_start_on(&fx_fake_clock);
    do {
        sync_log();
        engine_step(fx.engine);
    } while (uncommitted() > 0);
    sent_index = 0;
}

static void setup_with_follower(void)
{
    struct command add = {.kind = COMMAND_MEMBER_ADD, .member = {.id = FOLLOWER, .n_peer_urls = 1}};
    add.member.peer_urls[0] = SPAN("http://two:1");
    setup_alone();
    fx_propose_command(&add);
    while (consensus_sole_voter(fx.engine->env.consensus) || uncommitted() > 0) {
        fx_fake.mono += 10 * NS_PER_MS;
        commit_what_was_sent();
    }
    fx_free_done();
    batches = 0;
}

static void teardown(void)
{
    fx_teardown();
    fx_free_done();
}

TEST_DEFAULTS(.setup = setup_with_follower, .teardown = teardown);

TEST(second_write_does_not_wait)
{
    write_keys(1);
    ck_assert_uint_eq(batches, 1);
    write_keys(1);
    ck_assert_uint_eq(batches, 2);
}

TEST(batch_goes_when_it_is_as_large_as_what_is_uncommitted)
{
    write_keys(3);
    write_keys(1);
    write_keys(1);
    ck_assert_uint_eq(batches, 1);
    write_keys(1);
    ck_assert_uint_eq(batches, 2);
    commit_what_was_sent();
    ck_assert_uint_eq(fx.n_done, 6);
}

/* The commit needs the leader's sync and the follower's. Either can be the last. */
TEST(batch_goes_in_the_turn_of_the_commit, .times = 2)
{
    void (*const steps[])(void) = {sync_log, acknowledge};
    write_keys(3);
    write_keys(1);
    steps[_i]();
    engine_step(fx.engine);
    ck_assert_uint_eq(batches, 1);
    steps[1 - _i]();
    engine_step(fx.engine);
    ck_assert_uint_eq(fx.n_done, 3);
    ck_assert_uint_eq(batches, 2);
}

/* The follower is far away. A later write does not prolong the wait. */
TEST(batch_goes_when_its_time_is_up)
{
    write_keys(3);
    write_keys(1);
    uint64_t due_ns = fx_fake.mono + GATHER_MS * NS_PER_MS;
    fx_fake.mono = due_ns - 1;
    write_keys(1);
    ck_assert_uint_eq(batches, 1);
    ck_assert_uint_eq(engine_deadline_ns(fx.engine), due_ns);
    fx_fake.mono = due_ns;
    engine_step(fx.engine);
    ck_assert_uint_eq(batches, 2);
    ck_assert_uint_eq(uncommitted(), 5);
}

TEST(forwarded_write_waits_and_is_not_refused)
{
    const struct engine_env *env = &fx.engine->env;
    struct blob *command =
        command_encode(&(struct command){.kind = COMMAND_STORE, .op = fx_put("/far", "v")});
    struct frame *f = frame_new(FRAME_FORWARD, FOLLOWER, env->self);
    char value[8];
    command_address(command, FOLLOWER, 1);
    f->forward = (struct frame_forward){.session = 1,
                                        .number = 1,
                                        .term = consensus_term(env->consensus),
                                        .n = 1,
                                        .commands = mem_dup(&command, sizeof(struct blob *))};
    write_keys(3);
    engine_receive(fx.engine, f);
    engine_step(fx.engine);
    ck_assert_uint_eq(batches, 1);
    commit_what_was_sent();
    commit_what_was_sent();
    ck_assert(rig_get(fx.engine, "/far", value, sizeof(value)));
}

TEST(waiting_write_is_answered_when_the_engine_stops)
{
    write_keys(3);
    write_keys(1);
    fx_stop();
    ck_assert_uint_eq(fx.n_done, 4);
    fx_start_on(&fx_fake_clock);
}

TEST(sole_member_does_not_wait, .setup = setup_alone)
{
    write_keys(3);
    write_keys(1);
    ck_assert_uint_eq(uncommitted(), 4);
}
