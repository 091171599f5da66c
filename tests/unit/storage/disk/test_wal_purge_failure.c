/* wal: errors while old segments are removed. Nothing acknowledged depends on those, so the log
 * goes on; but an error that concerns a new segment must not get lost among them. */
#include "rig.h"

#include <errno.h>
#include <sched.h>

TEST_DEFAULTS(.setup = rig_quiet, .teardown = rig_loud);

#define ENTRIES_A_SEGMENT 4

static const char payload[900];

/* The calls that change the directory, and what the tests want to know of them. */
static struct {
    struct diskio below;
    pthread_mutex_t lock;
    pthread_cond_t changed;
    /* Guarded by lock. */
    unsigned failing; /* so many syncs of the directory to come fail */
    unsigned synced;  /* those that did not */
    unsigned removed;
    struct wal *purging; /* or NULL: each new segment asks for a purge of it */
    uint64_t purged_to;
    bool publishing; /* a segment got its lasting name, which is not durable yet */
    pthread_t publisher;
    bool mixed_up; /* another thread synced the directory meanwhile */
} dir = {.lock = PTHREAD_MUTEX_INITIALIZER, .changed = PTHREAD_COND_INITIALIZER};

static int sync_dir(void *ctx, const char *path)
{
    pthread_mutex_lock(&dir.lock);
    bool fails = dir.failing > 0, own = pthread_equal(pthread_self(), dir.publisher);
    if (dir.publishing && !own)
        dir.mixed_up = true;
    else
        dir.publishing = false;
    if (fails)
        dir.failing--;
    else
        dir.synced++;
    pthread_cond_broadcast(&dir.changed);
    pthread_mutex_unlock(&dir.lock);
    return fails ? -EIO : dir.below.sync_dir(ctx, path);
}

static int unlink_file(void *ctx, const char *path)
{
    int rv = dir.below.unlink(ctx, path);
    pthread_mutex_lock(&dir.lock);
    dir.removed++;
    pthread_cond_broadcast(&dir.changed);
    pthread_mutex_unlock(&dir.lock);
    return rv;
}

/* Lets the other thread remove a segment before the new name is made durable. */
static int rename_file(void *ctx, const char *from, const char *to)
{
    int rv = dir.below.rename(ctx, from, to);
    pthread_mutex_lock(&dir.lock);
    dir.publishing = true;
    dir.publisher = pthread_self();
    if (dir.purging != NULL) {
        unsigned before = dir.removed;
        wal_purge(dir.purging, dir.purged_to += ENTRIES_A_SEGMENT + 1);
        while (dir.removed == before)
            pthread_cond_wait(&dir.changed, &dir.lock);
    }
    pthread_mutex_unlock(&dir.lock);
    for (int i = 0; i < 1000; i++)
        sched_yield();
    return rv;
}

static void fill(struct rig *r, uint64_t from, uint64_t to)
{
    for (uint64_t i = from; i <= to; i++) {
        rig_entry(r, i, 1, payload, sizeof(payload));
        wal_sync(r->wal);
    }
}

static void begin(struct rig *r)
{
    rig_init(r, 1, 4096);
    dir.below = r->calls;
    r->calls.sync_dir = sync_dir;
    r->calls.unlink = unlink_file;
    r->calls.rename = rename_file;
    ck_assert_int_eq(rig_open(r), 0);
    fill(r, 1, 30);
}

TEST(a_failed_sync_is_tried_again)
{
    struct rig r;
    begin(&r);
    pthread_mutex_lock(&dir.lock);
    dir.failing = 1;
    dir.synced = 0;
    wal_purge(r.wal, 25);
    while (dir.synced == 0)
        pthread_cond_wait(&dir.changed, &dir.lock);
    pthread_mutex_unlock(&dir.lock);
    fill(&r, 31, 33);
    rig_close(&r);
    ck_assert_int_eq(rig_open(&r), 0);
    ck_assert_uint_gt(r.info.base_index, 20);
    ck_assert_uint_eq(r.found.v[r.found.n - 1].a, 33);
    rig_fini(&r);
}

/* The system reports a failed write of the directory once: if a removal got the report, the log
 * would acknowledge what stands in a file without a name. */
TEST(no_other_sync_while_a_segment_gets_its_name)
{
    struct rig r;
    begin(&r);
    pthread_mutex_lock(&dir.lock);
    dir.purging = r.wal;
    pthread_mutex_unlock(&dir.lock);
    fill(&r, 31, 50);
    pthread_mutex_lock(&dir.lock);
    dir.purging = NULL;
    ck_assert(!dir.mixed_up);
    pthread_mutex_unlock(&dir.lock);
    rig_fini(&r);
}

TEST(a_failed_close_is_no_harm)
{
    struct rig r;
    rig_init(&r, 1, 4096);
    ck_assert_int_eq(rig_open(&r), 0);
    faultio_fail(r.io, FAULT_CLOSE, 1, EIO);
    fill(&r, 1, 30);
    rig_close(&r);
    faultio_fail(r.io, FAULT_CLOSE, 0, 0);
    ck_assert_int_eq(rig_open(&r), 0);
    ck_assert_uint_eq(r.found.n, 30);
    rig_fini(&r);
}
