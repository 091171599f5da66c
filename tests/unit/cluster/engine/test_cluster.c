/* cluster: several members in one process: elections, replication, forwarding, quorum reads. */
#include "trio.h"

#include "base/mem.h"
#include "cluster/wire/frame.h"
#include "data/store/read.h"
#include "storage/disk/snapfile.h"
#include "storage/disk/wal.h"
#include "test.h"

#include <stdio.h>
#include <unistd.h>

TEST_DEFAULTS(.setup = trio_three, .teardown = trio_teardown);

static void three_with_short_history(void)
{
    memset(&trio, 0, sizeof(trio));
    trio.snapshot_count = 20;
    trio.history_events = 5;
    trio_setup(3);
}

TEST(all_elect_and_replicate)
{
    unsigned leader = trio_leader();
    trio_put_well(leader, "/a", "1");
    for (unsigned i = 0; i < 3; i++)
        trio_await(i, "/a", "1");
}

TEST(any_member_takes_writes)
{
    (void)trio_leader();
    for (unsigned i = 0; i < 3; i++) {
        char path[16], value[16];
        snprintf(path, sizeof(path), "/from%u", i);
        trio_put_well(i, path, "x");
        /* who has the answer can read it */
        ck_assert(rig_get(trio.m[i].engine, path, value, sizeof(value)));
    }
    for (unsigned i = 0; i < 3; i++)
        for (unsigned k = 0; k < 3; k++) {
            char path[16];
            snprintf(path, sizeof(path), "/from%u", k);
            trio_await(i, path, "x");
        }
}

TEST(writes_wait_for_a_leader)
{
    unsigned leader = trio_leader(), a = (leader + 1) % 3, b = (leader + 2) % 3;
    trio_put_well(leader, "/before", "1");
    trio_stop(leader);
    struct proposal *p = trio_begin(a, "/a", "1"), *q = trio_begin(b, "/b", "1");
    trio_wait(p);
    trio_wait(q);
    ck_assert_int_eq(p->code, V2_OK);
    ck_assert_int_eq(q->code, V2_OK);
    trio_free(p);
    trio_free(q);
    trio_start(leader);
    trio_await(leader, "/a", "1");
    trio_await(leader, "/b", "1");
    trio_put_well(leader, "/c", "1");
}

/* What is committed nobody knows at a start, the members' own URLs included: the log says where the
 * others are, if not for certain. */
TEST(all_come_back_without_being_told)
{
    unsigned leader = trio_leader();
    trio_put_well(leader, "/a", "1");
    for (unsigned i = 0; i < 3; i++)
        trio_await(i, "/a", "1");
    for (unsigned i = 0; i < 3; i++)
        trio_stop(i);
    trio.untold = true;
    for (unsigned i = 0; i < 3; i++)
        trio_start(i);
    leader = trio_leader();
    trio_put_well(leader, "/b", "1");
    for (unsigned i = 0; i < 3; i++)
        trio_await(i, "/b", "1");
}

TEST(leader_cut_off_comes_back)
{
    unsigned old = trio_leader();
    trio_cut(old, true);
    unsigned leader = trio_other_leader(old);
    trio_put_well(leader, "/a", "1");
    trio_cut(old, false);
    trio_await(old, "/a", "1");
    trio_put_well(old, "/b", "1");
}

TEST(quorum_reads_on_any_member)
{
    unsigned leader = trio_leader();
    for (unsigned i = 0; i < 30; i++) {
        char value[16], got[16];
        snprintf(value, sizeof(value), "%u", i);
        trio_put_well((leader + i) % 3, "/n", value);
        for (unsigned k = 0; k < 3; k++) {
            ck_assert_int_eq(trio_read(k), V2_OK);
            ck_assert(rig_get(trio.m[k].engine, "/n", got, sizeof(got)));
            ck_assert_str_eq(got, value);
        }
    }
}

/* A busy machine makes the quick voter late, so this reads until it is not. */
static void read_until_one_voter_is_asked(void)
{
    for (unsigned asked = 0; asked != 1;) {
        unsigned leader = trio_leader();
        atomic_uint *questions = &trio.m[leader].confirms;
        unsigned before = *questions;
        ck_assert_int_eq(trio_read(leader), V2_OK);
        asked = *questions - before;
    }
}

/* Whichever follower falls silent, the other one takes its place. */
TEST(a_quorum_read_asks_only_a_majority)
{
    unsigned leader = trio_leader();
    read_until_one_voter_is_asked();
    for (unsigned i = 1; i < 3; i++) {
        trio_cut((leader + i) % 3, true);
        read_until_one_voter_is_asked();
        trio_cut((leader + i) % 3, false);
        trio_put_well((leader + i) % 3, "/back", "1");
    }
}

static uint64_t index_of(unsigned member)
{
    struct store *store = engine_store(trio.m[member].engine);
    uint64_t index = version_index(store_pin(store, 0));
    store_unpin(store, 0);
    return index;
}

/* Not in the order in which they came, and each no sooner than its index is there. */
TEST(reads_wait_for_an_index)
{
    unsigned leader = trio_leader(), other = (leader + 1) % 3;
    ck_assert_int_eq(trio_read(other), V2_OK);
    uint64_t now = index_of(other);
    struct quorum_read r[8] = {0};
    for (unsigned i = 0; i < CP_COUNT(r); i++) {
        r[i].any_state = i % 2 == 0;
        r[i].min_index = now + CP_COUNT(r) - i;
        r[i].has_timeout = true;
        r[i].timeout_s = 3600;
        trio_read_begin(other, &r[i]);
    }
    for (unsigned i = CP_COUNT(r); i-- > 0;) {
        trio_put_well(leader, "/n", "1");
        ck_assert_int_eq(trio_read_end(&r[i]), V2_OK);
        ck_assert_uint_ge(index_of(other), r[i].min_index);
    }
}

TEST(reads_wait_no_longer_than_told)
{
    unsigned member = trio_leader();
    struct quorum_read day = {
        .any_state = true, .min_index = UINT64_MAX, .has_timeout = true, .timeout_s = 86400};
    struct quorum_read left = day, none = day;
    none.timeout_s = 0;
    trio_read_begin(member, &day);
    trio_read_begin(member, &left);
    trio_read_begin(member, &none);
    ck_assert_int_eq(trio_read_end(&none), V2_RAFT_INTERNAL);
    atomic_store(&left.abandoned, true);
    ck_assert_int_eq(trio_read_end(&left), V2_RAFT_INTERNAL);
    trio_put_well(member, "/n", "1");
    atomic_store(&day.abandoned, true);
    ck_assert_int_eq(trio_read_end(&day), V2_RAFT_INTERNAL);
}

static void write_many(unsigned member, const char *dir, unsigned n)
{
    char path[32], value[16];
    for (unsigned i = 0; i < n; i++) {
        snprintf(path, sizeof(path), "%s/%u", dir, i);
        snprintf(value, sizeof(value), "%u", i);
        trio_put_well(member, path, value);
    }
}

static void check_many(unsigned member, const char *dir, unsigned n)
{
    char path[32], value[16], got[16];
    for (unsigned i = 0; i < n; i++) {
        snprintf(path, sizeof(path), "%s/%u", dir, i);
        snprintf(value, sizeof(value), "%u", i);
        ck_assert_msg(rig_get(trio.m[member].engine, path, got, sizeof(got)), "%s", path);
        ck_assert_str_eq(got, value);
    }
}

TEST(one_that_was_down_gets_a_snapshot, .setup = trio_three_with_snapshots)
{
    unsigned leader = trio_leader(), away = (leader + 1) % 3;
    trio_put_well(leader, "/early", "1");
    trio_stop(away);
    write_many(leader, "/k", 100);
    trio_await_snapshot(leader);
    trio_start(away);
    trio_put_well(leader, "/late", "1");
    trio_await(away, "/late", "1");
    check_many(away, "/k", 100);
    trio_put_well(away, "/more", "1");
    trio_stop(away);
    trio_start(away); /* from the snapshot, and the log behind it */
    trio_await(away, "/more", "1");
    check_many(away, "/k", 100);
}

/* Writes until MEMBER, which is cut off, can only be helped with a snapshot; gives the index of the
 * last one. */
static uint64_t leave_behind(unsigned member)
{
    unsigned leader = trio_other_leader(member);
    write_many(leader, "/k", 100);
    trio_await_snapshot(leader);
    write_many(leader, "/k", 50);
    struct proposal *p = trio_put(leader, "/k/last", "1");
    uint64_t index = p->etcd_index;
    ck_assert_int_eq(p->code, V2_OK);
    trio_free(p);
    return index;
}

/* A member that takes none of its own, for it is away most of the time. */
TEST(snapshots_of_others_do_not_pile_up, .setup = trio_three_with_snapshots)
{
    char path[160];
    unsigned leader = trio_leader(), away = (leader + 1) % 3;
    trio_stop(away);
    trio.snapshot_count = 0;
    trio_start(away);
    trio_put_well(leader, "/early", "1");
    trio_await(away, "/early", "1");
    trio_cut(away, true);
    (void)leave_behind(away);
    unsigned before = trio_snapshots(away);
    for (unsigned i = 1; i <= SNAPFILE_KEPT; i++) { /* of earlier times */
        snprintf(path, sizeof(path), "%s/member/snap/%016x-%016x.jsonl", trio.m[away].path, i, 1);
        FILE *f = fopen(path, "wx");
        ck_assert_ptr_nonnull(f);
        fclose(f);
    }
    ck_assert_uint_eq(trio_snapshots(away), before + SNAPFILE_KEPT);
    trio_cut(away, false);
    trio_await(away, "/k/last", "1");
    ck_assert_uint_eq(trio_snapshots(away), SNAPFILE_KEPT);
}

/* The same with T, which is open there meanwhile; the member is patient, however long the disks
 * take: it would end T when it has no leader. */
static uint64_t leave_behind_a_watch(struct rig_watch *t, unsigned member)
{
    trio_stop(member);
    trio.election_ms = 60000;
    trio_start(member);
    trio.election_ms = 0;
    trio_put_well(member, "/early", "1");
    rig_watch(t, trio.m[member].engine, "/k", 0, true);
    trio_cut(member, true);
    uint64_t last = leave_behind(member);
    trio_cut(member, false);
    return last;
}

TEST(watch_goes_on_across_a_snapshot, .setup = trio_three_with_snapshots)
{
    static struct rig_watch t;
    unsigned away = (trio_leader() + 1) % 3;
    uint64_t last = leave_behind_a_watch(&t, away);
    ck_assert(rig_watch_until(&t, 1, last));
    /* Each write once and in order; between them a member may have published itself. */
    for (unsigned i = 1; i < t.n_seen; i++)
        ck_assert_uint_gt(t.seen[i]->index, t.seen[i - 1]->index);
    ck_assert_uint_eq(t.n_seen, 151);
    trio_await(away, "/k/last", "1");
    rig_unwatch(&t);
}

TEST(watch_ends_where_history_is_lost, .setup = three_with_short_history)
{
    static struct rig_watch t;
    unsigned away = (trio_leader() + 1) % 3;
    uint64_t last = leave_behind_a_watch(&t, away);
    ck_assert(!rig_watch_until(&t, 1, last));
    rig_unwatch(&t);
    trio_await(away, "/k/last", "1");
    rig_watch(&t, trio.m[away].engine, "/k", 0, true);
    trio_put_well(away, "/k/next", "1");
    ck_assert(rig_watch_until(&t, 1, last + 1));
    rig_unwatch(&t);
}

/* No election: the next one leads before the old one has gone. */
TEST(leader_that_stops_hands_over)
{
    unsigned old = trio_leader();
    trio_put_well(old, "/a", "1");
    engine_hand_over(trio.m[old].engine);
    unsigned leader = trio_other_leader(old);
    struct proposal *p = trio_begin(leader, "/b", "1");
    trio_stop(old);
    trio_wait(p);
    ck_assert_int_eq(p->code, V2_OK);
    trio_free(p);
    engine_hand_over(trio.m[(leader + 1) % 3 == old ? (leader + 2) % 3 : (leader + 1) % 3].engine);
}

/* Who has no leader for long ends its watches, and takes new ones when it has one again. */
TEST(watch_without_a_leader_is_ended)
{
    static struct rig_watch t;
    unsigned leader = trio_leader(), away = (leader + 1) % 3;
    trio_put_well(leader, "/a", "1");
    rig_watch(&t, trio.m[away].engine, "/", 0, true);
    trio_cut(away, true);
    ck_assert(!rig_watch_until(&t, 1, UINT64_MAX));
    rig_unwatch(&t);
    rig_watch(&t, trio.m[away].engine, "/", 0, true);
    ck_assert_int_eq(t.watch.code, V2_RAFT_INTERNAL);
    rig_unwatch(&t);
    ck_assert_int_eq(trio_read(away), V2_RAFT_INTERNAL);
    trio_cut(away, false);
    trio_put_well(away, "/b", "1");
    rig_watch(&t, trio.m[away].engine, "/", 0, true);
    ck_assert_int_eq(t.watch.code, V2_OK);
    rig_unwatch(&t);
}

/* A member that is cut off must let its clients go at last, also those who came after that. */
TEST(watch_outlasts_an_outage_for_five_minutes)
{
    static struct rig_watch t;
    unsigned leader = trio_leader(), away = (leader + 1) % 3;
    trio_put_well(leader, "/a", "1");
    trio_await(away, "/a", "1");
    rig_watch_through_outages(&t, trio.m[away].engine);
    trio_cut(away, true);
    while (engine_has_leader(trio.m[away].engine))
        trio_pause();
    for (unsigned round = 0; round < 2; round++) {
        trio.skipped_ns += 10 * NS_PER_S;
        ck_assert_int_eq(trio_read(away), V2_RAFT_INTERNAL);
        ck_assert_int_eq(t.watch.code, V2_OK);
        ck_assert(!t.ended);
        trio.skipped_ns += LIMIT_WATCH_LEADERLESS_S * NS_PER_S;
        ck_assert(!rig_watch_until(&t, 1, UINT64_MAX));
        rig_unwatch(&t);
        rig_watch_through_outages(&t, trio.m[away].engine);
    }
    trio_cut(away, false);
    trio_put_well(away, "/b", "1");
    ck_assert(rig_watch_until(&t, 1, 0));
    rig_unwatch(&t);
}

/* ---- one whose disk stands still ---- */

#define LARGE_BYTES ((size_t)8 << 20)

/* Large writes need not be there: nothing is read again. */
static int write_small(void *ctx, int fd, const void *bytes, size_t n, uint64_t at)
{
    return n > LARGE_BYTES / 2 ? 0 : diskio_system.pwrite(ctx, fd, bytes, n, at);
}

static void three_on_such_disks(void)
{
    static struct diskio io;
    memset(&trio, 0, sizeof(trio));
    io = diskio_system;
    io.pwrite = write_small;
    io.datasync = rig_sync_later;
    trio.io = &io;
    trio.election_ms = 1000; /* a turn takes its time with such entries */
    trio_setup(3);
}

/* A case that failed may have left it so, and nothing would end. */
static void let_go(void)
{
    rig_hold_syncs(NULL);
    trio_teardown();
}

/* Through one of the others: on a busy machine the leader may change, so it may take several tries.
 */
static void ask_beside(unsigned still, const struct command *c, enum v2_code want)
{
    enum v2_code code = V2_RAFT_INTERNAL;
    for (unsigned n = 0; code == V2_RAFT_INTERNAL; n++) {
        struct proposal *p = trio_propose((still + 1 + n % 2) % 3, c);
        trio_wait(p);
        code = p->code;
        trio_free(p);
    }
    ck_assert_int_eq(code, want);
}

/* It gets more than its log takes, and its engine goes on: it hears the leader, and has the rest
 * when the disk does. What is large is refused when it comes out of the log: no store has to hold
 * it, and nobody to tell of it.
 * The thread sanitizer would take longer for this than for all other cases together. It sees an
 * engine whose disk stands still in test_engine_room.c. */
TEST(follower_whose_disk_stands_still, .setup = three_on_such_disks, .teardown = let_go,
     .unless = UNDER_THREAD_SANITIZER)
{
    static struct rig_watch t;
    char *large = mem_zalloc(LARGE_BYTES);
    unsigned still = (trio_leader() + 1) % 3;
    const struct command refused = {.kind = COMMAND_STORE,
                                    .op = {.verb = OP_PUT,
                                           .exist = OP_EXIST_YES,
                                           .path = SPAN("/none"),
                                           .value = span_make(large, LARGE_BYTES)}},
                         last = {.kind = COMMAND_STORE,
                                 .op = {.verb = OP_PUT, .path = SPAN("/last"), .value = SPAN("1")}};
    rig_hold_syncs(trio.m[still].path);
    for (unsigned i = 0; i < WAL_PENDING_BYTES / LARGE_BYTES + 2; i++)
        ask_beside(still, &refused, V2_KEY_NOT_FOUND);
    ask_beside(still, &last, V2_OK);
    rig_watch(&t, trio.m[still].engine, "/", 0, true); /* the engine has a turn for it */
    rig_unwatch(&t);
    rig_hold_syncs(NULL);
    trio_await(still, "/last", "1");
    mem_free(large);
}
