/* Leases and transactions as entries of the log: the clock that leases run on, what is in a
 * snapshot, and what readers see. */
#include "base/mem.h"
#include "cluster/state/proposal.h"
#include "cluster/state/state_machine.h"
#include "data/codec/dump.h"
#include "data/codec/load.h"
#include "data/codec/txn.h"
#include "data/store/read.h"
#include "test.h"

#include <stdio.h>

#define S     INT64_C(1000000000)
#define START (1700000000 * S)
#define MANY  100000

static int64_t now_ns; /* of all commands, from START */

static uint64_t mono(void *ctx)
{
    (void)ctx;
    return (uint64_t)now_ns;
}

static int64_t wall(void *ctx)
{
    (void)ctx;
    return START + now_ns;
}

static const struct clock hands = {
    .mono_ns = mono, .wall_ns = wall, .boot_ns = mono, .boot_id = mono};

struct machine {
    struct state_machine s;
    struct cluster_time time;
    struct proposal p; /* of the last command */
};

static struct machine *machine_new(void)
{
    struct machine *m = mem_zalloc(sizeof *m);
    m->s.time = &m->time;
    cluster_time_start(&m->time, &hands, &(struct time_found){.stamp_ns = 0});
    state_machine_init(&m->s, 1, &m->time, 1000, 1 << 20);
    return m;
}

static void forget_answer(struct machine *m)
{
    for (unsigned i = 0; i < m->p.txn.n; i++)
        event_unref(m->p.txn.results[i]);
    mem_free(m->p.txn.results);
    event_unref(m->p.event);
    buf_fini(&m->p.cause);
    m->p = (struct proposal){.code = V2_OK};
}

static void machine_free(struct machine *m)
{
    forget_answer(m);
    state_machine_fini(&m->s);
    mem_free(m);
}

static void entry(struct machine *m, uint64_t term, enum entry_type type, struct blob *payload,
                  const struct command *c)
{
    struct log_entry e = {.term = term, .type = type, .payload = payload};
    forget_answer(m);
    state_machine_apply(&m->s, m->s.index + 1, &e, c, &m->p);
}

/* Applies C as a member does, AT_S seconds from START. */
static enum v2_code apply(struct machine *m, uint64_t term, double at_s, struct command c)
{
    struct command decoded;
    now_ns = (int64_t)(at_s * (double)S);
    c.stamp_ns = START + now_ns;
    struct blob *b = command_encode(&c);
    ck_assert_int_eq(command_decode(blob_span(b), &decoded, NULL), 0);
    entry(m, term, ENTRY_COMMAND, b, &decoded);
    blob_unref(b);
    return m->p.code;
}

static struct machine *machine_at_level_2(void)
{
    struct machine *m = machine_new();
    apply(m, 1, 0, (struct command){.kind = COMMAND_LEVEL, .level = 1});
    apply(m, 1, 0, (struct command){.kind = COMMAND_LEVEL, .level = 2});
    apply(m, 1, 0, (struct command){.kind = COMMAND_EXPIRE, .expire_max = 1});
    return m;
}

static void expire(struct machine *m, uint64_t term, double at_s)
{
    apply(m, term, at_s, (struct command){.kind = COMMAND_EXPIRE, .expire_max = 500});
}

static enum v2_code lease(struct machine *m, uint64_t term, double at_s, struct lease_op op)
{
    op.ttl_s = op.verb == LEASE_CREATE ? 8 : 0; /* nine seconds on the lease clock */
    op.key = op.key.len > 0 ? op.key : SPAN("/l");
    return apply(m, term, at_s, (struct command){.kind = COMMAND_LEASE, .lease = op});
}

static uint64_t take(struct machine *m, uint64_t term, double at_s)
{
    ck_assert_int_eq(lease(m, term, at_s, (struct lease_op){.verb = LEASE_CREATE}), V2_OK);
    return m->p.etcd_index;
}

static enum v2_code renew(struct machine *m, uint64_t term, double at_s, uint64_t number)
{
    return lease(m, term, at_s, (struct lease_op){.verb = LEASE_RENEW, .created = number});
}

static enum v2_code put(struct machine *m, const char *key)
{
    return apply(
        m, 1, (double)now_ns / (double)S,
        (struct command){.kind = COMMAND_STORE, .op = {.verb = OP_PUT, .path = span_of(key)}});
}

/* Sets N keys, /t0 and on, bound to LEASE unless that is "". */
static enum v2_code set_together(struct machine *m, unsigned n, const char *lease)
{
    struct txn *t = mem_zalloc(sizeof *t);
    struct buf packed = {0};
    char keys[128][16];
    for (unsigned i = 0; i < n; i++) {
        snprintf(keys[i], sizeof keys[0], "/t%u", i);
        *txn_list_add(&t->then) = (struct txn_op){.op = {.verb = OP_PUT, .path = span_of(keys[i])},
                                                  .lease = span_of(lease)};
    }
    txn_pack(&packed, t);
    txn_fini(t);
    enum v2_code code = apply(m, 1, (double)now_ns / (double)S,
                              (struct command){.kind = COMMAND_TXN, .txn = buf_as_span(&packed)});
    buf_fini(&packed);
    mem_free(t);
    return code;
}

static bool is_there(struct machine *m, const char *key)
{
    struct store_op get = {.verb = OP_GET, .path = span_of(key)};
    struct store_result r;
    return store_judge(m->s.store, &get, &r) == V2_OK;
}

/* ---- the clock ---- */

TEST(ends_after_nine_eighths)
{
    struct machine *m = machine_at_level_2();
    take(m, 1, 1);
    ck_assert_int_eq(state_machine_next_expiry(&m->s), START + 10 * S);
    expire(m, 1, 9.9);
    ck_assert(is_there(m, "/l"));
    expire(m, 1, 10);
    ck_assert(!is_there(m, "/l"));
    ck_assert_int_eq(state_machine_next_expiry(&m->s), STORE_NEVER);
    machine_free(m);
}

TEST(stands_still_without_a_leader)
{
    struct machine *m = machine_at_level_2();
    uint64_t number = take(m, 1, 0);
    expire(m, 1, 5);
    expire(m, 2, 1000); /* the first command of another term */
    ck_assert(is_there(m, "/l"));
    ck_assert_int_eq(state_machine_next_expiry(&m->s), START + 1004 * S);
    expire(m, 2, 1003.9);
    ck_assert_int_eq(renew(m, 2, 1003.9, number), V2_OK);
    expire(m, 2, 1004);
    ck_assert(is_there(m, "/l"));
    expire(m, 2, 1012.9);
    ck_assert(!is_there(m, "/l"));
    machine_free(m);
}

/* One batch of a leader that was paused: what comes first in the log counts. */
TEST(renewed_and_due_at_once)
{
    struct machine *m = machine_at_level_2();
    uint64_t number = take(m, 1, 0);
    ck_assert_int_eq(renew(m, 1, 20, number), V2_OK);
    expire(m, 1, 20);
    ck_assert(is_there(m, "/l"));
    expire(m, 1, 40);
    ck_assert_int_eq(renew(m, 1, 40, number), V2_KEY_NOT_FOUND);
    machine_free(m);
}

TEST(only_its_own_number_renews)
{
    struct machine *m = machine_at_level_2();
    uint64_t number = take(m, 1, 0);
    ck_assert_int_eq(renew(m, 1, 5, number + 1), V2_TEST_FAILED);
    expire(m, 1, 9);
    ck_assert(!is_there(m, "/l"));
    machine_free(m);
}

/* ---- what ends ---- */

TEST(its_own_key_goes_last)
{
    struct machine *m = machine_at_level_2();
    uint64_t number = take(m, 1, 0);
    ck_assert_int_eq(set_together(m, 3, "/l"), V2_OK);
    state_machine_publish(&m->s);
    ck_assert_int_eq(lease(m, 1, 1, (struct lease_op){.verb = LEASE_END, .created = number}),
                     V2_OK);
    ck_assert_uint_eq(m->s.events_n, 4);
    ck_assert(span_eq(event_path(m->s.events[0]), SPAN("/t0")));
    ck_assert(span_eq(event_path(m->s.events[3]), SPAN("/l")));
    ck_assert_ptr_eq(m->p.event, m->s.events[3]);
    ck_assert_int_eq(m->p.event->action, V2_DELETE);
    machine_free(m);
}

/* A lease that has begun to end is ended; no other one begins. */
TEST(most_of_one_entry)
{
    struct machine *m = machine_at_level_2();
    take(m, 1, 0);
    ck_assert_int_eq(set_together(m, 3, "/l"), V2_OK);
    lease(m, 1, 0, (struct lease_op){.verb = LEASE_CREATE, .key = SPAN("/m")});
    apply(m, 1, 20, (struct command){.kind = COMMAND_EXPIRE, .expire_max = 2});
    ck_assert(!is_there(m, "/t2") && !is_there(m, "/l") && is_there(m, "/m"));
    ck_assert_int_le(state_machine_next_expiry(&m->s), START + 20 * S);
    expire(m, 1, 20);
    ck_assert(!is_there(m, "/m"));
    machine_free(m);
}

/* /v2/stats/store counts keys, however they came and went. */
TEST(keys_are_counted)
{
    struct machine *m = machine_at_level_2();
    uint64_t number = take(m, 1, 0);
    ck_assert_int_eq(lease(m, 1, 0, (struct lease_op){.verb = LEASE_CREATE}), V2_NODE_EXIST);
    ck_assert_int_eq(set_together(m, 3, "/l"), V2_OK);
    lease(m, 1, 1, (struct lease_op){.verb = LEASE_END, .created = number});
    take(m, 1, 1);
    ck_assert_int_eq(set_together(m, 2, "/l"), V2_OK);
    expire(m, 1, 20);
    ck_assert_uint_eq(m->s.counters[COUNT_CREATE_OK], 2);
    ck_assert_uint_eq(m->s.counters[COUNT_CREATE_FAIL], 1);
    ck_assert_uint_eq(m->s.counters[COUNT_DELETE_OK], 4);
    ck_assert_uint_eq(m->s.counters[COUNT_EXPIRE], 3);
    machine_free(m);
}

/* ---- what readers see ---- */

/* However many events wait, an entry is published as a whole. */
TEST(all_of_an_entry_or_nothing)
{
    struct machine *m = machine_at_level_2();
    for (unsigned i = 0; i + 2 < EVENTS_MAX; i++)
        ck_assert_int_eq(put(m, "/k"), V2_OK);
    uint64_t before = store_index(m->s.store);
    ck_assert_int_eq(set_together(m, 5, ""), V2_OK);
    uint64_t seen = version_index(store_pin(m->s.store, 0));
    ck_assert_msg(seen <= before || seen == before + 5, "%lu of %lu", (unsigned long)seen,
                  (unsigned long)before);
    store_unpin(m->s.store, 0);
    machine_free(m);
}

/* ---- snapshots ---- */

static void dump(struct machine *m, struct buf *out)
{
    const struct version *v;
    int pin;
    struct snapshot_mark mark = {.index = m->s.index, .term = m->s.term};
    state_machine_publish(&m->s);
    struct dump *d = state_machine_dump(&m->s, &mark, &v, &pin);
    while (dump_more(d, out, 1 << 20))
        continue;
    dump_free(d);
    store_pin_release(m->s.store, pin);
}

static void load(struct buf *bytes, struct load_result *out)
{
    struct load *l = load_new();
    struct err e = {.text = ""};
    ck_assert_msg(load_feed(l, buf_as_span(bytes), &e) == 0, "%s", e.text);
    ck_assert_msg(load_finish(l, out, &e) == 0, "%s", e.text);
    load_free(l);
}

static struct machine *copy(struct machine *m)
{
    struct machine *c = machine_new();
    struct buf bytes = {0};
    struct load_result r;
    struct snapshot_mark mark;
    dump(m, &bytes);
    load(&bytes, &r);
    state_machine_restore(&c->s, &r, &mark);
    load_result_fini(&r);
    buf_fini(&bytes);
    return c;
}

static void expect_same(struct machine *a, struct machine *b)
{
    struct buf x = {0}, y = {0};
    dump(a, &x);
    dump(b, &y);
    ck_assert_msg(span_eq(buf_as_span(&x), buf_as_span(&y)), "%.*s\n%.*s", (int)x.len, x.ptr,
                  (int)y.len, y.ptr);
    buf_fini(&x);
    buf_fini(&y);
}

/* The clock goes on from the last command, whatever entries stand between it and the snapshot. */
TEST(snapshot_at_the_start_of_a_term)
{
    struct machine *m = machine_at_level_2();
    struct blob *nothing = blob_copy(SPAN(""));
    take(m, 1, 0);
    expire(m, 1, 2);
    struct machine *same_term = copy(m);
    entry(m, 2, ENTRY_BARRIER, nothing, NULL);
    struct machine *next_term = copy(m);
    expire(same_term, 1, 9);
    ck_assert(!is_there(same_term, "/l"));
    expire(m, 2, 9);
    expire(next_term, 2, 9);
    ck_assert(is_there(m, "/l") && is_there(next_term, "/l"));
    expect_same(m, next_term);
    blob_unref(nothing);
    machine_free(m);
    machine_free(same_term);
    machine_free(next_term);
}

static void ended(struct subscription *s)
{
    (void)s;
}

/* Renewals cost no index: a member that is sent a snapshot of the index that it has needs the
 * leases. */
TEST(snapshot_of_the_same_index)
{
    struct machine *m = machine_at_level_2();
    uint64_t number = take(m, 1, 0);
    struct machine *behind = copy(m);
    struct buf bytes = {0};
    struct load_result r;
    ck_assert_int_eq(renew(m, 1, 8, number), V2_OK);
    dump(m, &bytes);
    load(&bytes, &r);
    state_machine_replace(&behind->s, &r, ended);
    load_result_fini(&r);
    expire(behind, 1, 9);
    ck_assert(is_there(behind, "/l"));
    buf_fini(&bytes);
    machine_free(m);
    machine_free(behind);
}

/* The writer's time may be a guess, or have been given up since. Only stamps are certain. */
TEST(snapshot_moves_the_time_no_further_than_its_last_stamp)
{
    now_ns = 0; /* an earlier test in this process has moved it */
    struct machine *m = machine_at_level_2();
    struct machine *behind = copy(m);
    struct buf bytes = {0};
    struct load_result r;
    expire(m, 1, 8);
    cluster_time_hear(&m->time, START + 1000 * S, true);
    dump(m, &bytes);
    load(&bytes, &r);
    ck_assert_int_eq(r.head.time_ns, START + 1000 * S);
    cluster_time_hear(&behind->time, START + 7 * S, true);
    state_machine_replace(&behind->s, &r, ended);
    ck_assert_int_eq(cluster_time_now(&behind->time), START + 8 * S);
    load_result_fini(&r);
    buf_fini(&bytes);
    machine_free(m);
    machine_free(behind);
}

/* What is written is of one moment, while leases are renewed, taken and ended. */
TEST(many_leases_during_a_snapshot)
{
    struct machine *m = machine_at_level_2();
    char key[16];
    for (unsigned i = 0; i < MANY; i++) {
        snprintf(key, sizeof key, "/l/%u", i);
        ck_assert_int_eq(
            lease(m, 1, 0, (struct lease_op){.verb = LEASE_CREATE, .key = span_of(key)}), V2_OK);
    }
    const struct version *v;
    int pin;
    struct snapshot_mark mark = {.index = m->s.index, .term = m->s.term};
    struct buf want = {0}, got = {0};
    dump(m, &want);
    struct dump *d = state_machine_dump(&m->s, &mark, &v, &pin);
    uint64_t first = store_index(m->s.store) - MANY + 1;
    for (unsigned i = 0; dump_more(d, &got, 1 << 16); i++) {
        snprintf(key, sizeof key, "/l/%u", i);
        struct lease_op op = {
            .verb = i % 2 ? LEASE_RENEW : LEASE_END, .created = first + i, .key = span_of(key)};
        ck_assert_int_eq(lease(m, 1, 5, op), V2_OK);
        state_machine_publish(&m->s);
    }
    dump_free(d);
    store_pin_release(m->s.store, pin);
    /* but for the time in the head, which goes on */
    size_t from = (size_t)((char *)memchr(want.ptr, '\n', want.len) - want.ptr);
    size_t last = (size_t)((char *)memrchr(want.ptr, '{', want.len) - want.ptr);
    ck_assert_uint_eq(got.len, want.len);
    ck_assert(memcmp(got.ptr + from, want.ptr + from, last - from) == 0);
    buf_fini(&want);
    buf_fini(&got);
    machine_free(m);
}
