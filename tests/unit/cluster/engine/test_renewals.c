/* renewals of leases: those that come together share one write of the log, and none comes too late
 * because of that. */
#include "engine_rig.h"

#include "base/mem.h"
#include "cluster/engine/parts_priv.h"
#include "data/codec/command.h"

#include <stdio.h>

#define MS       (uint64_t)NS_PER_MS
#define TTL_S    30
#define GATHERED (100 * MS)

static unsigned answers;
static uint64_t number; /* of the lease */

static void on_done(struct proposal *p)
{
    answers++;
    if (!atomic_load(&fx.engine->env.stopping))
        ck_assert_int_eq(p->code, V2_OK);
    if (p->code == V2_OK)
        number = p->event->index;
    event_unref(p->event);
    buf_fini(&p->cause);
    mem_free(p);
}

static void leave(struct command c)
{
    struct proposal *p = mem_zalloc(sizeof(*p));
    p->command = command_encode(&c);
    p->done = on_done;
    ck_assert(engine_propose(fx.engine, &p));
}

static void leave_lease(enum lease_verb verb)
{
    struct lease_op op = {.verb = verb, .key = SPAN("/l")};
    if (verb == LEASE_CREATE)
        op.ttl_s = TTL_S;
    else
        op.created = number;
    leave((struct command){.kind = COMMAND_LEASE, .lease = op});
}

/* A turn, and how many entries it has brought into the log. */
static uint64_t turn_after(uint64_t ns)
{
    uint64_t before = consensus_last_index(fx.engine->env.consensus);
    fx_fake.mono += ns;
    engine_step(fx.engine);
    return consensus_last_index(fx.engine->env.consensus) - before;
}

static void await_answers(unsigned n)
{
    while (answers < n) {
        (void)wal_step(fx.engine->env.wal);
        (void)turn_after(0);
    }
}

static void setup(void)
{
    fx_setup_clocked();
    answers = 0;
    leave_lease(LEASE_CREATE);
    await_answers(1);
    fx_fake.mono += TTL_S / 3 * (uint64_t)NS_PER_S;
}

TEST_DEFAULTS(.setup = setup, .teardown = fx_teardown);

TEST(the_first_one_goes_at_once)
{
    leave_lease(LEASE_RENEW);
    ck_assert_uint_eq(turn_after(0), 1);
    await_answers(2);
}

TEST(those_behind_it_go_together)
{
    leave_lease(LEASE_RENEW);
    ck_assert_uint_eq(turn_after(0), 1);
    uint64_t due = fx_fake.mono + GATHERED;
    for (unsigned i = 0; i < 9; i++) {
        leave_lease(LEASE_RENEW);
        ck_assert_uint_eq(turn_after(10 * MS), 0);
    }
    ck_assert_uint_le(engine_deadline_ns(fx.engine), due);
    ck_assert_uint_eq(turn_after(10 * MS), 9);
    await_answers(11);
}

TEST(heartbeats_go_together)
{
    for (unsigned i = 0; i < 3; i++) {
        struct proposal *p = mem_zalloc(sizeof(*p));
        p->command =
            command_encode(&(struct command){.kind = COMMAND_STORE, .op = fx_put("/a", "1")});
        p->is_heartbeat = true;
        p->done = on_done;
        ck_assert(engine_propose(fx.engine, &p));
        ck_assert_uint_eq(turn_after(0), i == 0);
    }
    ck_assert_uint_eq(turn_after(GATHERED), 2);
    await_answers(4);
}

TEST(many_do_not_wait)
{
    leave_lease(LEASE_RENEW);
    ck_assert_uint_eq(turn_after(0), 1);
    for (unsigned i = 0; i < 16; i++)
        leave_lease(LEASE_RENEW);
    ck_assert_uint_eq(turn_after(0), 16);
    await_answers(18);
}

TEST(they_go_with_another_write)
{
    leave_lease(LEASE_RENEW);
    ck_assert_uint_eq(turn_after(0), 1);
    leave_lease(LEASE_RENEW);
    ck_assert_uint_eq(turn_after(MS), 0);
    leave((struct command){.kind = COMMAND_STORE, .op = fx_put("/a", "1")});
    ck_assert_uint_eq(turn_after(MS), 2);
    await_answers(4);
}

TEST(a_late_one_does_not_wait)
{
    leave_lease(LEASE_RENEW);
    ck_assert_uint_eq(turn_after(0), 1);
    await_answers(2);
    fx_fake.mono += TTL_S / 2 * (uint64_t)NS_PER_S;
    leave_lease(LEASE_RENEW);
    ck_assert_uint_eq(turn_after(0), 1);
    leave_lease(LEASE_RENEW);
    ck_assert_uint_eq(turn_after(0), 1);
    await_answers(4);
}

TEST(they_are_answered_when_the_engine_stops)
{
    leave_lease(LEASE_RENEW);
    (void)turn_after(0);
    leave_lease(LEASE_RENEW);
    ck_assert_uint_eq(turn_after(0), 0);
    fx_stop();
    ck_assert_uint_eq(answers, 3);
    fx_start_on(&fx_fake_clock);
}

/* Nobody writes, and the member restarts again and again. */
TEST(a_lease_ends_in_time_despite_restarts, .times = 3)
{
    static const uint64_t term_ms[] = {25000, 9000, 1700};
    char value[8];
    uint64_t led_ms = 0;
    leave_lease(LEASE_RENEW);
    await_answers(2);
    while (rig_get(fx.engine, "/l", value, sizeof value)) {
        ck_assert_uint_lt(led_ms, TTL_S * 1250);
        led_ms += 100;
        (void)turn_after(100 * MS);
        if (led_ms % term_ms[_i] == 0) {
            fx_stop();
            fx_fake.mono += 60000 * MS; /* time without a leader does not count */
            fx_start_on(&fx_fake_clock);
        }
        do {
            (void)wal_step(fx.engine->env.wal);
            (void)turn_after(0);
        } while (fx.engine->state.index < consensus_last_index(fx.engine->env.consensus));
    }
    ck_assert_uint_ge(led_ms, TTL_S * 1000);
}

#define DUE_KEYS 6000

/* Writes N keys, a hundred in each millisecond. */
static void write_keys(const char *dir, unsigned n, uint64_t ttl_s)
{
    for (unsigned i = 0; i < n; i++) {
        char path[32];
        (void)snprintf(path, sizeof(path), "/%s/%u", dir, i);
        struct command c = {.kind = COMMAND_STORE, .op = fx_put(path, "")};
        c.op.flags = OP_HAS_TTL;
        c.op.ttl_s = ttl_s;
        leave(c);
        if (i % 100 == 99)
            (void)turn_after(MS);
    }
    await_answers(answers + n);
}

static void commit(void)
{
    uint64_t last = consensus_last_index(fx.engine->env.consensus);
    while (fx.engine->state.index < last) {
        (void)wal_step(fx.engine->env.wal);
        (void)turn_after(0);
    }
}

TEST(many_keys_expire_with_one_commit)
{
    write_keys("k", 3000, 1);
    ck_assert_uint_eq(turn_after(2000 * MS), 7);
    commit();
    ck_assert_uint_eq(engine_count(fx.engine, COUNT_EXPIRE), 3000);
}

/* The lease is due in 23.75 s. The write that waits must not spoil the order. */
TEST(a_lease_does_not_wait_for_keys_that_were_due_later, .times = 2)
{
    char value[8];
    unsigned earlier = 300 * (unsigned)_i;
    write_keys("earlier", earlier, 20);
    write_keys("later", DUE_KEYS, 25);
    fx_fake.mono += 30000 * MS;
    leave((struct command){.kind = COMMAND_STORE, .op = fx_put("/waits", "")});
    (void)turn_after(0);
    commit();
    ck_assert(!rig_get(fx.engine, "/l", value, sizeof(value)));
    ck_assert_uint_lt(engine_count(fx.engine, COUNT_EXPIRE), DUE_KEYS);
    while (engine_count(fx.engine, COUNT_EXPIRE) < earlier + DUE_KEYS + 1)
        commit();
    ck_assert_uint_le(fx.engine->state.clocks.lease_ns, fx_fake.mono);
}
