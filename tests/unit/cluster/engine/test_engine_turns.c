/* engine: turns that are run by the thread that brings work, or by the log's. */
#include "engine_rig.h"

#include "base/mem.h"
#include "cluster/engine/parts_priv.h"
#include "data/codec/command.h"

#include <sched.h>
#include <string.h>

static struct diskio io;

static void setup(void)
{
    io = diskio_system;
    io.datasync = rig_sync_later;
    fx_setup_on(&io, 0);
}

TEST_DEFAULTS(.setup = setup, .teardown = fx_teardown);

/* ---- who ran the turn ---- */

static struct {
    pthread_t thread; /* of the callback */
    char name[16];
} ran; /* guarded by fx.lock */

static void note_thread(unsigned *n)
{
    pthread_mutex_lock(&fx.lock);
    ran.thread = pthread_self();
    pthread_getname_np(ran.thread, ran.name, sizeof(ran.name));
    ++*n;
    pthread_cond_signal(&fx.cond);
    pthread_mutex_unlock(&fx.lock);
}

static void wait_for(const unsigned *n, unsigned wanted)
{
    pthread_mutex_lock(&fx.lock);
    while (*n < wanted)
        pthread_cond_wait(&fx.cond, &fx.lock);
    pthread_mutex_unlock(&fx.lock);
}

/* Its thread is awake for a moment behind each of its own turns. */
static void wait_for_sleep(void)
{
    while (!atomic_load(&fx.engine->box.asleep))
        sched_yield();
}

static void on_confirmed(struct quorum_read *r)
{
    (void)r;
    note_thread(&fx.n_opened);
}

/* Brings N reads. Returns whether the turn was run here. */
static bool read_here(unsigned n)
{
    static struct quorum_read reads[TURNS_MAIL + 1];
    fx.n_opened = 0;
    wait_for_sleep();
    /* Without the lock, a timer could wake the engine, which would take a part of the reads. */
    pthread_mutex_lock(&fx.engine->turns.lock);
    for (unsigned i = 0; i < n; i++) {
        reads[i] = (struct quorum_read){.done = on_confirmed};
        ck_assert(engine_read(fx.engine, &reads[i]));
    }
    pthread_mutex_unlock(&fx.engine->turns.lock);
    engine_ring(fx.engine);
    wait_for(&fx.n_opened, n);
    for (unsigned i = 0; i < n; i++)
        ck_assert_int_eq(reads[i].code, V2_OK);
    return pthread_equal(ran.thread, pthread_self());
}

/* Unless the engine's own thread wakes up at that moment, which it does now and then. */
TEST(whoever_brings_work_runs_the_turn)
{
    while (!read_here(1))
        continue;
    while (!read_here(TURNS_MAIL))
        continue;
}

TEST(much_work_is_left_to_the_engine)
{
    ck_assert(!read_here(TURNS_MAIL + 1));
}

static void on_written(struct proposal *p)
{
    (void)p;
    note_thread(&fx.n_closed);
}

/* Brings N writes. Returns whether the log's thread has run the turn that answered them. */
static bool write_there(unsigned n)
{
    struct command c = {.kind = COMMAND_STORE, .op = fx_put("/a", "1")};
    struct proposal *p[TURNS_MAIL];
    fx.n_closed = 0;
    wait_for_sleep();
    for (unsigned i = 0; i < n; i++) {
        struct proposal *given = p[i] = mem_zalloc(sizeof(*given));
        given->command = command_encode(&c);
        given->done = on_written;
        ck_assert(engine_propose(fx.engine, &given));
    }
    engine_ring(fx.engine);
    wait_for(&fx.n_closed, n);
    for (unsigned i = 0; i < n; i++) {
        ck_assert_int_eq(p[i]->code, V2_OK);
        event_unref(p[i]->event);
        mem_free(p[i]);
    }
    return strcmp(ran.name, "wal") == 0;
}

TEST(the_log_thread_answers_writes)
{
    while (!write_there(1))
        continue;
    while (!write_there(TURNS_MAIL))
        continue;
}

TEST(a_large_write_is_left_to_the_engine)
{
    static char value[TURNS_MAIL_BYTES + 1];
    memset(value, 'x', TURNS_MAIL_BYTES);
    struct command c = {.kind = COMMAND_STORE, .op = fx_put("/a", value)};
    struct proposal *p = mem_zalloc(sizeof(*p)), *given = p;
    p->command = command_encode(&c);
    p->done = on_written;
    wait_for_sleep();
    ck_assert(engine_propose(fx.engine, &given));
    ck_assert(!mailbox_sleeps_over(&fx.engine->box, TURNS_MAIL)); /* it was woken at once */
    wait_for(&fx.n_closed, 1);
    ck_assert_int_eq(p->code, V2_OK);
    event_unref(p->event);
    mem_free(p);
}

/* ---- a disk that stands still ---- */

/* It holds up neither who brings a write, nor its time-out, nor reads that come after it. */
TEST(nobody_waits_for_the_disk)
{
    struct quorum_read r = {.done = on_confirmed};
    fx_stop();
    fx_fake.mono = 1000 * (uint64_t)NS_PER_S;
    fx_fake.wall = 1000 * NS_PER_S;
    fx_fake.boot_id = 1;
    fx_start_on(&fx_fake_clock);
    ck_assert_int_eq(fx_run(fx_put("/a", "1"))->code, V2_OK);
    fx_free_done();
    rig_hold_syncs("");
    for (int i = 0; i < 3; i++) {
        fx_propose(fx_put("/a", "2"));
        engine_ring(fx.engine);
    }
    fx_fake.mono += 60 * (uint64_t)NS_PER_S;
    fx_fake.wall += 60 * NS_PER_S;
    ck_assert(engine_read(fx.engine, &r));
    engine_ring(fx.engine);
    fx_wait_done(3);
    ck_assert_str_eq(buf_cstr(&fx.done[0]->cause), "etcdserver: request timed out");
    wait_for(&fx.n_opened, 1);
    fx_free_done();
    rig_hold_syncs(NULL);
    ck_assert_int_eq(fx_run(fx_put("/a", "3"))->code, V2_OK);
    fx_free_done();
    buf_fini(&r.cause);
}
