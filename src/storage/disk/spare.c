#include "storage/disk/spare.h"

#include "base/log.h"
#include "base/mem.h"
#include "base/thread.h"
#include "storage/disk/advice.h"
#include "storage/disk/segment.h"
#include "storage/disk/wal.h"

#include <errno.h>
#include <pthread.h>
#include <string.h>
#include <time.h>

struct spare {
    /* Fixed after start. */
    struct spare_conf conf;
    pthread_t thread;
    /* Atomic: set by the others, looked at between the steps of making a file. */
    struct segment_haste haste;
    /* Guarded by lock. */
    pthread_mutex_t lock;
    pthread_cond_t wake;   /* the thread: something is wanted, or stop */
    pthread_cond_t ready;  /* spare_take: there is one */
    uint64_t wanted, made; /* sequences; equal: nothing to do */
    int fd;                /* of `made`; -1: taken */
    uint64_t purge_to;     /* index */
    bool purge;            /* up to purge_to, not begun */
    bool purge_failed;     /* to be tried again with the next step */
    bool urgent;           /* the log thread waits: try now */
    bool giving_up;        /* nobody waits for room any more */
    bool failed;           /* the last try, for want of room */
};

/* Sleeps until the next try is due. A purge may make room. */
static void wait_retry_locked(struct spare *s)
{
    if (!s->urgent && !s->purge && !atomic_load(&s->haste.stop))
        room_wait(&s->wake, &s->lock);
    s->urgent = false;
}

static bool purge(struct spare *s, uint64_t index)
{
    size_t removed;
    int rv = kept_purge(s->conf.kept, s->conf.io, s->conf.dir, index, &removed);
    if (removed > 0)
        log_info("wal.purged", LOG_S("dir", s->conf.dir), LOG_U("segments", removed),
                 LOG_U("index", index));
    if (rv == 0)
        return true;
    pthread_mutex_lock(&s->lock);
    s->purge_failed = true;
    pthread_mutex_unlock(&s->lock);
    return false;
}

/* Nothing acknowledged depends on a file that is only being prepared. A full disk is reported at
 * once, which keeps the rest of the present segment for terms and votes. Any other error may pass:
 * it counts as lack of room only when the segment is due. */
static void note_failure(struct spare *s, int rv, uint64_t bytes)
{
    unsigned due = atomic_load_explicit(&s->haste.due, memory_order_relaxed);
    if (disk_is_full(rv) || due >= SEGMENT_DUE_ALL)
        room_note(s->conf.room, ROOM_FOR_SEGMENT, rv, bytes);
    else
        log_seldom(LOG_WARN, "wal.not_prepared", LOG_S("dir", s->conf.dir),
                   LOG_S("reason", err_text(rv)),
                   LOG_S("effect", "none while the present segment has room; copse retries"),
                   LOG_S("do", disk_advice_for_log(rv)));
}

static bool make(struct spare *s, uint64_t sequence)
{
    uint64_t bytes = segment_bytes(s->conf.segment_bytes, sequence);
    int fd = segment_make(s->conf.io, s->conf.dir, sequence, bytes, &s->haste);
    if (fd >= 0)
        room_note(s->conf.room, ROOM_FOR_SEGMENT, 0, bytes);
    else if (fd != -ECANCELED)
        note_failure(s, fd, bytes);
    pthread_mutex_lock(&s->lock);
    if (fd >= 0) {
        s->made = sequence;
        s->fd = fd;
        pthread_cond_signal(&s->ready);
    } else if (fd != -ECANCELED) {
        s->failed = true;
        pthread_cond_signal(&s->ready);
        if (!s->conf.stepped)
            wait_retry_locked(s);
    }
    pthread_mutex_unlock(&s->lock);
    return fd >= 0;
}

bool spare_step(struct spare *s)
{
    pthread_mutex_lock(&s->lock);
    bool purging = s->purge || s->purge_failed, making = s->wanted != s->made;
    uint64_t sequence = s->wanted, index = s->purge_to;
    s->purge = s->purge_failed = false;
    pthread_mutex_unlock(&s->lock);
    return (purging && purge(s, index)) || (making && make(s, sequence));
}

/* Gives false at the end, which comes after what was to be purged. */
static bool wait_for_work(struct spare *s)
{
    pthread_mutex_lock(&s->lock);
    while (s->wanted == s->made && !s->purge && !atomic_load(&s->haste.stop)) {
        if (s->purge_failed) {
            room_wait(&s->wake, &s->lock);
            break;
        }
        pthread_cond_wait(&s->wake, &s->lock);
    }
    bool goes_on = s->purge || !atomic_load(&s->haste.stop);
    pthread_mutex_unlock(&s->lock);
    return goes_on;
}

static void *spare_main(void *arg)
{
    while (wait_for_work(arg))
        (void)spare_step(arg);
    return NULL;
}

int spare_start(struct spare **out, const struct spare_conf *conf, struct err *e)
{
    struct spare *s = mem_zalloc(sizeof(*s));
    s->conf = *conf;
    s->fd = -1;
    pthread_mutex_init(&s->lock, NULL);
    pthread_cond_init(&s->ready, NULL);
    pthread_cond_init(&s->wake, NULL);
    *out = s;
    if (conf->stepped)
        return 0;
    int rv = thread_start(&s->thread, "wal-spare", spare_main, s, e);
    if (rv != 0) {
        pthread_cond_destroy(&s->wake);
        pthread_cond_destroy(&s->ready);
        pthread_mutex_destroy(&s->lock);
        mem_free(s);
    }
    return rv;
}

void spare_stop(struct spare *s)
{
    pthread_mutex_lock(&s->lock);
    atomic_store(&s->haste.stop, true);
    pthread_cond_signal(&s->wake);
    pthread_mutex_unlock(&s->lock);
    if (!s->conf.stepped)
        pthread_join(s->thread, NULL);
    else if (s->purge)
        (void)spare_step(s);
    if (s->fd >= 0) {
        char *path = segment_temporary_path(s->conf.dir, s->made);
        s->conf.io->close(s->conf.io->ctx, s->fd);
        s->conf.io->unlink(s->conf.io->ctx, path);
        mem_free(path);
    }
    pthread_cond_destroy(&s->wake);
    pthread_cond_destroy(&s->ready);
    pthread_mutex_destroy(&s->lock);
    mem_free(s);
}

void spare_give_up(struct spare *s)
{
    pthread_mutex_lock(&s->lock);
    s->giving_up = true;
    s->urgent = true;
    s->failed = false;
    pthread_cond_signal(&s->wake);
    pthread_mutex_unlock(&s->lock);
}

void spare_want(struct spare *s, uint64_t sequence, unsigned due)
{
    atomic_store_explicit(&s->haste.due, due, memory_order_relaxed);
    pthread_mutex_lock(&s->lock);
    if (s->wanted != sequence) {
        CP_ASSERT(s->fd < 0);
        s->wanted = sequence;
        pthread_cond_signal(&s->wake);
    }
    pthread_mutex_unlock(&s->lock);
}

void spare_purge(struct spare *s, uint64_t index)
{
    pthread_mutex_lock(&s->lock);
    if (index > s->purge_to)
        s->purge_to = index;
    s->purge = true;
    pthread_cond_signal(&s->wake);
    pthread_mutex_unlock(&s->lock);
}

/* Until the thread has tried to make it. */
static void wait_ready_locked(struct spare *s)
{
    if (!s->conf.stepped) {
        pthread_cond_wait(&s->ready, &s->lock);
        return;
    }
    pthread_mutex_unlock(&s->lock);
    (void)spare_step(s);
    pthread_mutex_lock(&s->lock);
}

int spare_take(struct spare *s, uint64_t sequence)
{
    spare_want(s, sequence, SEGMENT_DUE_ALL);
    pthread_mutex_lock(&s->lock);
    s->urgent = s->made != sequence;
    s->failed = false;
    pthread_cond_signal(&s->wake);
    while (s->made != sequence && !(s->failed && (s->giving_up || s->conf.stepped)))
        wait_ready_locked(s);
    int fd = s->made == sequence ? s->fd : s->giving_up ? -ENOSPC : -EAGAIN;
    CP_ASSERT(fd >= 0 || s->made != sequence);
    if (fd >= 0)
        s->fd = -1;
    pthread_mutex_unlock(&s->lock);
    return fd;
}
