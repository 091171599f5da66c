/* engine: what depends on when it takes its turns, with a clock and a disk that do as the test
 * says.
 */
#include "engine_rig.h"
#include "job_step.h"

#include "base/log.h"
#include "base/mem.h"
#include "cluster/engine/parts_priv.h"
#include "test.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define WALL_NS     INT64_C(1763682667000000000)
#define LARGE_BYTES ((size_t)8 << 20)

enum { SNAPSHOT_COUNT = 5 };

static struct {
    struct diskio io;
    bool snapshots_fail;
    bool no_descriptors; /* for reading one */
} disk;

static int open_or_not(void *ctx, const char *path, int flags, mode_t mode)
{
    if (disk.snapshots_fail && (flags & O_CREAT) && strstr(path, "/snap/") != NULL)
        return -ENOSPC;
    if (disk.no_descriptors && (flags & O_CREAT) == 0 && strstr(path, "/snap/") != NULL)
        return -EMFILE;
    return diskio_system.open(ctx, path, flags, mode);
}

/* Large writes need not be there: nothing is read again. */
static int write_small(void *ctx, int fd, const void *bytes, size_t n, uint64_t at)
{
    return n > LARGE_BYTES / 2 ? 0 : diskio_system.pwrite(ctx, fd, bytes, n, at);
}

static struct {
    unsigned n;
    uint64_t id; /* of the last one */
    unsigned n_urls;
    char urls[100]; /* each followed by a blank */
} told;

static void on_peers(void *ctx, const struct wire_peer *peers, unsigned n)
{
    (void)ctx;
    told.n = n;
    if (n == 0)
        return;
    told.id = peers[n - 1].id;
    told.n_urls = peers[n - 1].n_urls;
    told.urls[0] = '\0';
    for (const struct span *url = peers[n - 1].urls; url < peers[n - 1].urls + told.n_urls; url++)
        sprintf(strchr(told.urls, '\0'), "%.*s ", (int)url->len, url->ptr);
}

static bool take_nothing(void *ctx, uint64_t to, struct frame **f)
{
    (void)ctx;
    (void)to;
    (void)f;
    return false;
}

static void start(void)
{
    fx_start_on(&fx_fake_clock);
}

static void setup(void)
{
    static const struct wire wire = {.peers = on_peers, .send = take_nothing};
    disk.io = diskio_system;
    disk.io.open = open_or_not;
    disk.io.pwrite = write_small;
    disk.snapshots_fail = disk.no_descriptors = false;
    fx_fake = (struct fx_clock){.mono = NS_PER_S, .wall = WALL_NS};
    fx_setup_stepped(&wire);
    fx_stop();
    fx.io = &disk.io;
    fx.segment_bytes = 4096;
    fx.snapshot_count = SNAPSHOT_COUNT;
    start();
}

TEST_DEFAULTS(.setup = setup, .teardown = fx_teardown);

/* All that can be done now. */
static void turns(void)
{
    struct engine *e = fx.engine;
    do
        engine_step(e);
    while (wal_step(e->env.wal) || wal_spare_step(e->env.wal) || job_step(&e->jobs) ||
           e->reclaiming);
    engine_step(e);
}

static void write_one(const char *path)
{
    static char value[1000];
    memset(value, 'x', sizeof(value) - 1);
    fx_propose(fx_put(path, value));
    turns();
    ck_assert_uint_eq(fx.n_done, 1);
    ck_assert_int_eq(fx.done[0]->code, V2_OK);
    fx_free_done();
}

static uint64_t figure(enum engine_figure which)
{
    struct engine_figures f;
    engine_figures(fx.engine, &f);
    return f.now[which];
}

/* Until another snapshot is taken; false: MOST writes did not do. */
static bool write_until_snapshot(unsigned most)
{
    uint64_t before = figure(FIGURE_SNAPSHOT_INDEX);
    for (unsigned i = 0; i < most && figure(FIGURE_SNAPSHOT_INDEX) == before; i++)
        write_one("/again");
    return figure(FIGURE_SNAPSHOT_INDEX) != before;
}

/* A store of some size, and its snapshot: the next one is due when half as much was written. */
static void fill(void)
{
    char path[16];
    for (unsigned i = 0; i < 20; i++) {
        snprintf(path, sizeof(path), "/k%u", i);
        write_one(path);
    }
    ck_assert(write_until_snapshot(1000));
    ck_assert(!write_until_snapshot(SNAPSHOT_COUNT + 1));
}

/* What was due stays due: nobody has to write half a snapshot more before the next try. */
TEST(failed_snapshot_is_tried_again)
{
    fill();
    uint64_t before = figure(FIGURE_SNAPSHOT_INDEX);
    disk.snapshots_fail = true;
    while (figure(FIGURE_SNAPSHOT_FAILED) == 0)
        write_one("/again");
    disk.snapshots_fail = false;
    turns();
    ck_assert_uint_eq(figure(FIGURE_SNAPSHOT_INDEX), before);
    fx_fake.mono += 10 * NS_PER_S;
    turns();
    ck_assert_uint_gt(figure(FIGURE_SNAPSHOT_INDEX), before);
    ck_assert_uint_eq(figure(FIGURE_SNAPSHOT_FAILED), 1);
}

static struct log_entry member_entry(enum command_kind kind, uint64_t id)
{
    struct command c = {.kind = kind, .member = {.id = id}};
    if (kind == COMMAND_MEMBER_ADD)
        c.member.peer_urls[c.member.n_peer_urls++] = SPAN("http://two:1");
    return (struct log_entry){.term = 1, .type = ENTRY_COMMAND, .payload = command_encode(&c)};
}

/* Both were killed between the removal of one and the change of the configuration: that one's vote
 * is needed, and only the log says where it is. */
TEST(who_leaves_is_found_in_the_log)
{
    struct engine *e = fx.engine;
    struct consensus_members now;
    struct log_entry log[] = {member_entry(COMMAND_MEMBER_ADD, 2),
                              member_entry(COMMAND_MEMBER_REMOVE, 2)};
    uint64_t index;
    turns();
    consensus_members(e->env.consensus, &now);
    now.m[now.n].id = 2;
    now.m[now.n++].role = MEMBER_STANDBY;
    ck_assert_int_eq(consensus_change(e->env.consensus, &now, e->env.now_ms, &index), 0);
    known_members_look_ahead(&e->state.members, log, CP_COUNT(log), index);
    e->peer_addresses.again = true;
    peer_addresses_turn(&e->peer_addresses);
    ck_assert_uint_eq(told.n, 1);
    ck_assert_uint_eq(told.id, 2);
    ck_assert_uint_eq(told.n_urls, 1);
    for (size_t i = 0; i < CP_COUNT(log); i++)
        blob_unref(log[i].payload);
}

static const struct {
    const char *known, *named;
    bool is_newer;
    const char *tried;
} named_urls[] = {
    {NULL, "http://b:1", true, "http://b:1 "},
    {"http://a:1", "http://b:1,http://a:1,https://c:1", true, "http://a:1 http://b:1 https://c:1 "},
    {"http://a:1", "http://b:1", false, "http://a:1 "},
    {"http://a:1", "file:///b,,b:1", true, "http://a:1 "},
    {"https://a:1", "http://b:1,https://c:1", true, "https://a:1 https://c:1 "},
};

TEST(named_urls_serve_until_the_table_is_as_new, .times = CP_COUNT(named_urls))
{
    struct engine *e = fx.engine;
    struct command c = {.kind = COMMAND_MEMBER_ADD, .member.id = 2};
    turns();
    if (named_urls[_i].known != NULL) {
        c.member.peer_urls[c.member.n_peer_urls++] = span_of(named_urls[_i].known);
        struct log_entry add = {.term = 1, .type = ENTRY_COMMAND, .payload = command_encode(&c)};
        known_members_look_ahead(&e->state.members, &add, 1, UINT64_MAX);
        blob_unref(add.payload);
        e->peer_addresses.again = true;
    }
    engine_peer_urls(e, 2, e->state.index + named_urls[_i].is_newer, span_of(named_urls[_i].named));
    turns();
    ck_assert_str_eq(told.urls, named_urls[_i].tried);
    write_one("/k");
    ck_assert_uint_eq(told.n > 0 ? told.n_urls : 0, c.member.n_peer_urls);
}

/* A member that is started often would let its log grow for ever. */
TEST(log_of_before_the_start_counts)
{
    bool taken = false;
    fill();
    for (unsigned i = 0; i < 100 && !taken; i++) {
        fx_stop();
        start();
        taken = write_until_snapshot(1);
    }
    ck_assert(taken);
}

/* The one that is due has not begun when the member stops: it is broken off, and taken after the
 * next start. */
TEST(stop_breaks_a_snapshot_off)
{
    fill();
    static char value[1000];
    unsigned files = rig_files(fx.path, "snap", ".jsonl");
    memset(value, 'x', sizeof(value) - 1);
    while (fx.engine->snapshots.job == NULL) {
        fx_propose(fx_put("/again", value));
        while (fx.n_done == 0) {
            engine_step(fx.engine);
            (void)wal_step(fx.engine->env.wal);
            (void)wal_spare_step(fx.engine->env.wal);
        }
        fx_free_done();
    }
    fx_stop();
    ck_assert_uint_eq(rig_files(fx.path, "snap", ".jsonl"), files);
    ck_assert_uint_eq(rig_files(fx.path, "snap", ".tmp"), 0);
    start();
    uint64_t before = figure(FIGURE_SNAPSHOT_INDEX);
    turns();
    ck_assert_uint_gt(figure(FIGURE_SNAPSHOT_INDEX), before);
}

/* The same for one that a leader sent: what it was read of is dropped, and nothing else happens.
 * The next start finds the file. */
TEST(stop_breaks_an_install_off)
{
    fill();
    struct engine *e = fx.engine;
    struct snapshot_mark mark = e->snapshots.newest;
    uint64_t applied = e->state.index;
    install_begin(&e->install, &mark);
    engine_step(e);
    atomic_store(&e->env.stopping, true);
    ck_assert(job_step(&e->jobs));
    engine_step(e); /* the last turn may hear of it */
    ck_assert_uint_eq(e->state.index, applied);
    fx_stop(); /* or not */
    start();
    ck_assert_uint_eq(fx.engine->snapshots.newest.index, mark.index);
}

/* What the leader sent is durable, and only this process is short of something: that passes. */
TEST(install_is_tried_again)
{
    fill();
    struct engine *e = fx.engine;
    struct snapshot_mark mark = e->snapshots.newest;
    disk.no_descriptors = true;
    install_begin(&e->install, &mark);
    engine_step(e);
    ck_assert(job_step(&e->jobs));
    engine_step(e);
    ck_assert(!job_step(&e->jobs));
    ck_assert_uint_le(engine_deadline_ns(e), fx_fake.mono + NS_PER_S);
    disk.no_descriptors = false;
    fx_fake.mono += NS_PER_S;
    engine_step(e);
    ck_assert(job_step(&e->jobs));
    engine_step(e);
    ck_assert(e->install.job->is_loaded);
    install_finish(&e->install); /* consensus, which did not ask for it, is not told */
}

TEST(stop_drops_an_install_that_waits)
{
    fill();
    struct engine *e = fx.engine;
    struct snapshot_mark mark = e->snapshots.newest;
    disk.no_descriptors = true;
    install_begin(&e->install, &mark);
    engine_step(e);
    ck_assert(job_step(&e->jobs));
    engine_step(e);
    fx_stop();
    disk.no_descriptors = false;
    start();
    ck_assert_uint_eq(fx.engine->snapshots.newest.index, mark.index);
}

/* A member looks again after an election timeout. A second announcement would cost an index. */
TEST(removed_member_does_not_announce_itself)
{
    struct engine *e = fx.engine;
    struct state_machine state = {.members.table.level = FEATURE_LEVEL_FIRST};
    struct announcement a = {
        .env = &e->env, .conf = &e->conf, .state = &state, .writes = &e->writes};
    ck_assert(member_forbid(&state.members.table, e->env.self));
    announcement_turn(&a);
    ck_assert_uint_eq(e->writes.batch.n, 0);
    member_table_fini(&state.members.table);
}

/* So long ago that the time that is left does not fit into 64 bits: due at once. */
TEST(expiry_of_long_ago_is_due)
{
    struct store_op op = fx_put("/a", "1");
    write_one("/a");
    op.exist = OP_EXIST_YES;
    op.flags = OP_HAS_TTL;
    op.ttl_s = UINT64_C(7500000000);
    fx_propose(op);
    while (fx.n_done == 0) {
        engine_step(fx.engine);
        (void)wal_step(fx.engine->env.wal);
    }
    ck_assert_int_eq(fx.done[0]->code, V2_OK);
    fx_free_done();
    ck_assert(store_next_expiry(fx.engine->state.store) < 0);
    ck_assert(fx.engine->writes.expiring);
    turns();
    char value[16];
    ck_assert(!rig_get(fx.engine, "/a", value, sizeof(value)));
}

static unsigned lines_with(FILE *log, const char *word)
{
    char line[1024];
    unsigned n = 0;
    rewind(log);
    while (fgets(line, sizeof(line), log) != NULL)
        n += strstr(line, word) != NULL;
    return n;
}

/* It is tried again fifty times a second, for as long as the disk stands still.
 * The thread sanitizer would see many large entries, and no thread of the engine. */
TEST(log_that_is_behind_says_so_seldom, .unless = UNDER_THREAD_SANITIZER)
{
    char *large = mem_alloc(LARGE_BYTES + 1);
    unsigned n = WAL_PENDING_BYTES / LARGE_BYTES;
    FILE *log = tmpfile();
    memset(large, 'x', LARGE_BYTES);
    large[LARGE_BYTES] = '\0';
    int before = log_set_fd(fileno(log));
    uint64_t began_ms = clock_mono_ms();
    for (unsigned i = 0; i < n; i++)
        fx_propose(fx_refused(large));
    for (unsigned i = 0; i < 20; i++)
        engine_step(fx.engine);
    (void)log_set_fd(before);
    /* Not even once if another case of this process has just said it. "log.left_out of=wal.behind"
     * tells of lines that such a case did not get. */
    ck_assert_uint_le(lines_with(log, "wal.behind bytes="),
                      1 + (clock_mono_ms() - began_ms) / 1000 / LOG_SELDOM_S);
    ck_assert_uint_gt(wal_pending(fx.engine->env.wal), WAL_PENDING_BYTES / 3); /* it was behind */
    turns();
    ck_assert_uint_eq(fx.n_done, n);
    fx_free_done();
    fclose(log);
    mem_free(large);
}
