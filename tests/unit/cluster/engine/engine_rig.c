#include "engine_rig.h"

#include "base/mem.h"
#include "cluster/engine/status.h"
#include "cluster/wire/transport.h"
#include "cluster/wire/frame.h"
#include "data/codec/command.h"

#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

struct fixture fx;
struct fx_clock fx_fake;

static uint64_t fake_mono(void *ctx)
{
    (void)ctx;
    return fx_fake.mono;
}

static int64_t fake_wall(void *ctx)
{
    (void)ctx;
    return fx_fake.wall;
}

static uint64_t fake_boot_id(void *ctx)
{
    (void)ctx;
    return fx_fake.boot_id;
}

static bool fake_synced(void *ctx)
{
    (void)ctx;
    return fx_fake.synced;
}

const struct clock fx_fake_clock = {.mono_ns = fake_mono,
                                    .wall_ns = fake_wall,
                                    .boot_ns = fake_mono,
                                    .boot_id = fake_boot_id,
                                    .is_synced = fake_synced};

void fx_start_on(const struct clock *clock)
{
    static const struct span peer = {"http://localhost:2380", 21},
                             client = {"http://localhost:2379", 21};
    struct err e;
    static const struct founder self = {
        .id = UINT64_C(0x8e9e05c52164694d), .n_peer_urls = 1, .peer_urls = &peer};
    struct engine_conf conf = {.cluster_id = UINT64_C(0xcdf818194e3a8c32),
                               .member_id = self.id,
                               .n_founders = 1,
                               .founders = &self,
                               .dir = &fx.dir,
                               .name = SPAN("default"),
                               .peer_urls = &peer,
                               .n_peer_urls = 1,
                               .client_urls = &client,
                               .n_client_urls = 1,
                               .heartbeat_ms = 100,
                               .election_ms = 1000,
                               .snapshot_count = fx.snapshot_count,
                               .forget_entries = fx.forget_entries,
                               .history_events = 1000,
                               .memory = fx.memory,
                               .version = "test",
                               .clock = clock,
                               .segment_bytes = fx.segment_bytes,
                               .wire = fx.wire,
                               .stepped = fx.wire != NULL,
                               .io = fx.io};
    ck_assert_msg(datadir_open(&fx.dir, fx.path, &e) == 0, "%s", e.text);
    ck_assert_msg(engine_start(&fx.engine, &conf, &e) == 0, "%s", e.text);
}

void fx_start(void)
{
    fx_start_on(&clock_system);
}

void fx_stop(void)
{
    engine_stop(fx.engine);
    datadir_close(&fx.dir);
}

static void prepare(const struct diskio *io)
{
    fx = (struct fixture){.lock = PTHREAD_MUTEX_INITIALIZER,
                          .cond = PTHREAD_COND_INITIALIZER,
                          .snapshot_count = UINT64_MAX,
                          .io = io};
    snprintf(fx.path, sizeof(fx.path), "/tmp/copse-engine-XXXXXX");
    ck_assert_ptr_nonnull(mkdtemp(fx.path));
    snprintf(fx.snap, sizeof(fx.snap), "%s/member/snap", fx.path);
}

void fx_setup(void)
{
    fx_setup_on(&diskio_system, 0);
}

void fx_setup_on(const struct diskio *io, uint64_t segment_bytes)
{
    prepare(io);
    fx.segment_bytes = segment_bytes;
    fx_start();
}

void fx_setup_stepped(const struct wire *wire)
{
    prepare(&diskio_system);
    fx.wire = wire;
    fx_start();
}

void fx_ignore_peers(void *ctx, const struct wire_peer *peers, unsigned n)
{
    (void)ctx;
    (void)peers;
    (void)n;
}

bool fx_discard_frame(void *ctx CP_UNUSED, uint64_t to CP_UNUSED, struct frame **f)
{
    frame_free(*f);
    *f = NULL;
    return true;
}

void fx_setup_clocked(void)
{
    static const struct wire wire = {.peers = fx_ignore_peers, .send = fx_discard_frame};
    fx_setup_stepped(&wire);
    fx_stop();
    fx_fake = (struct fx_clock){0}; /* another test may have left a clock that was set */
    fx_start_on(&fx_fake_clock);
}

void fx_teardown(void)
{
    rig_hold_syncs(NULL); /* a case that failed may have left them held */
    fx_stop();
    rig_remove(fx.path);
}

static void on_done(struct proposal *p)
{
    pthread_mutex_lock(&fx.lock);
    fx.done[fx.n_done++] = p;
    pthread_cond_signal(&fx.cond);
    pthread_mutex_unlock(&fx.lock);
}

void fx_propose_command(const struct command *c)
{
    struct proposal *p = mem_zalloc(sizeof(*p));
    p->command = command_encode(c);
    p->done = on_done;
    ck_assert(engine_propose(fx.engine, &p));
    ck_assert_ptr_null(p);
    engine_ring(fx.engine);
}

void fx_propose(struct store_op op)
{
    fx_propose_command(&(struct command){.kind = COMMAND_STORE, .op = op});
}

void fx_wait_done(unsigned n)
{
    pthread_mutex_lock(&fx.lock);
    while (fx.n_done < n)
        pthread_cond_wait(&fx.cond, &fx.lock);
    pthread_mutex_unlock(&fx.lock);
}

void fx_free_done(void)
{
    for (unsigned i = 0; i < fx.n_done; i++) {
        event_unref(fx.done[i]->event);
        blob_unref(fx.done[i]->member.info);
        accounts_unref(fx.done[i]->account.after);
        buf_fini(&fx.done[i]->cause);
        mem_free(fx.done[i]);
    }
    fx.n_done = 0;
}

struct proposal *fx_run(struct store_op op)
{
    fx_free_done();
    fx_propose(op);
    fx_wait_done(1);
    return fx.done[0];
}

struct store_op fx_put(const char *path, const char *value)
{
    return (struct store_op){.verb = OP_PUT, .path = span_of(path), .value = span_of(value)};
}

struct store_op fx_refused(const char *value)
{
    struct store_op op = fx_put("/none", value);
    op.exist = OP_EXIST_YES;
    return op;
}

static bool takes_snapshot(void)
{
    struct engine_figures f;
    engine_figures(fx.engine, &f);
    return f.now[FIGURE_SNAPSHOT_RUNNING] != 0;
}

void fx_write_until_snapshot(unsigned count, unsigned *written)
{
    char path[32];
    while (rig_files(fx.path, "snap", ".jsonl") < count) {
        snprintf(path, sizeof(path), "/s/k%u", (*written)++);
        (void)fx_run(fx_put(path, path));
        while (takes_snapshot())
            nanosleep(&(struct timespec){.tv_nsec = NS_PER_MS}, NULL);
    }
}

void fx_watch(const char *path, uint64_t since, bool recursive)
{
    rig_watch(&fx.watch, fx.engine, path, since, recursive);
}

void fx_unwatch(void)
{
    rig_unwatch(&fx.watch);
    ck_assert_msg(!fx.watch.ended, "a watch of a member alone was ended");
}

void fx_wait_seen(unsigned n)
{
    ck_assert(rig_watch_until(&fx.watch, n, 0));
}
