/* engine: a follower may tell its client that a write was refused for lack of memory only if no
 * other leader can have taken it. The test plays two leaders. */
#include "engine_rig.h"

#include "cluster/engine/parts_priv.h"

enum { OLD_LEADER = 2, NEW_LEADER = 3 };

static struct frame_no_memory refusal; /* for the write, as it was forwarded last */
static uint64_t forwarded_to;

static bool on_send(void *ctx, uint64_t to, struct frame **f)
{
    for (unsigned i = 0; (*f)->type == FRAME_FORWARD && i < (*f)->forward.n; i++) {
        struct command c;
        ck_assert_int_eq(command_decode(blob_span((*f)->forward.commands[i]), &c, NULL), 0);
        if (c.kind != COMMAND_STORE)
            continue;
        refusal = (struct frame_no_memory){.session = (*f)->forward.session, .request = c.request};
        forwarded_to = to;
    }
    return fx_discard_frame(ctx, to, f);
}

static void settle(void)
{
    do {
        fx_fake.mono += 50 * NS_PER_MS;
        engine_step(fx.engine);
    } while (wal_step(fx.engine->env.wal));
}

/* LEADER begins the next term. If it commits its first entry, the write is sent again. */
static void elect(uint64_t leader, bool commits)
{
    const struct engine_env *env = &fx.engine->env;
    uint64_t term = consensus_term(env->consensus), last = consensus_last_index(env->consensus);
    struct frame *f = frame_new(FRAME_MESSAGE, leader, env->self);
    f->message = peer_message_new(PEER_APPEND, leader, env->self, 1);
    f->message->term = term + 1;
    struct peer_append *append = &f->message->append;
    append->prev_index = last;
    append->prev_term = term;
    append->commit = last + commits;
    append->entries[0] = (struct log_entry){
        term + 1, ENTRY_COMMAND, command_encode(&(struct command){.kind = COMMAND_EXPIRE})};
    engine_receive(fx.engine, f);
    settle();
}

static void refuse(uint64_t leader)
{
    struct frame *f = frame_new(FRAME_NO_MEMORY, leader, fx.engine->env.self);
    f->no_memory = refusal;
    engine_receive(fx.engine, f);
    settle();
}

static void setup(void)
{
    static const struct wire wire = {.peers = fx_ignore_peers, .send = on_send};
    fx_setup_stepped(&wire);
    fx_stop();
    fx_fake = (struct fx_clock){.mono = NS_PER_S};
    fx_start_on(&fx_fake_clock);
    settle();
    elect(OLD_LEADER, true);
    forwarded_to = 0;
    fx_propose(fx_put("/k", "v"));
    settle();
    ck_assert_uint_eq(forwarded_to, OLD_LEADER);
}

static void teardown(void)
{
    fx_teardown();
    fx_free_done();
}

TEST_DEFAULTS(.setup = setup, .teardown = teardown);

TEST(refusal_of_the_leader_reaches_the_client)
{
    refuse(OLD_LEADER);
    ck_assert_uint_eq(fx.n_done, 1);
    ck_assert_int_eq(fx.done[0]->code, V2_NO_MEMORY);
}

TEST(late_refusal_does_not_answer_a_write_that_was_sent_again)
{
    elect(NEW_LEADER, true);
    ck_assert_uint_eq(forwarded_to, NEW_LEADER);
    refuse(OLD_LEADER);
    ck_assert_uint_eq(fx.n_done, 0);
    refuse(NEW_LEADER);
    ck_assert_uint_eq(fx.n_done, 1);
    ck_assert_int_eq(fx.done[0]->code, V2_NO_MEMORY);
}

/* The leader in between may have accepted the write. */
TEST(late_refusal_is_ignored_although_its_sender_leads_again)
{
    elect(NEW_LEADER, true);
    elect(OLD_LEADER, false);
    ck_assert_uint_eq(forwarded_to, NEW_LEADER);
    refuse(OLD_LEADER);
    ck_assert_uint_eq(fx.n_done, 0);
}
