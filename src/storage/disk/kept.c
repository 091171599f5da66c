#include "storage/disk/kept.h"

#include "base/log.h"
#include "base/mem.h"
#include "base/num.h"
#include "storage/disk/advice.h"
#include "storage/disk/segment_note.h"

#include <errno.h>
#include <sys/stat.h>

void kept_init(struct kept *k)
{
    *k = (struct kept){0};
    pthread_mutex_init(&k->lock, NULL);
    pthread_mutex_init(&k->dir_sync, NULL);
}

void kept_fini(struct kept *k)
{
    mem_free(k->v);
    pthread_mutex_destroy(&k->dir_sync);
    pthread_mutex_destroy(&k->lock);
}

void kept_add(struct kept *k, uint64_t sequence, uint64_t first_index)
{
    pthread_mutex_lock(&k->lock);
    k->v = mem_grow(k->v, k->n, sizeof(*k->v));
    CP_ASSERT(k->n == 0 || k->v[k->n - 1].sequence + 1 == sequence);
    k->v[k->n++] = (struct kept_segment){.sequence = sequence, .first_index = first_index};
    pthread_mutex_unlock(&k->lock);
}

int kept_publish(struct kept *k, const struct diskio *io, const char *dir, struct segment *s,
                 uint64_t first_index)
{
    pthread_mutex_lock(&k->dir_sync);
    int rv = segment_publish(io, dir, s, first_index);
    pthread_mutex_unlock(&k->dir_sync);
    if (rv == 0)
        kept_add(k, s->sequence, first_index);
    return rv;
}

/* The oldest, if it can go. Only the one behind it is asked: after entries were replaced a later
 * segment may begin with a lower index than an earlier one, and then the earlier has to wait. For
 * a removal may end after any of them, and then its successor's head is what the log begins with.
 */
static bool oldest(struct kept *k, uint64_t index, struct kept_segment *out)
{
    pthread_mutex_lock(&k->lock);
    k->unneeded_index = num_max(k->unneeded_index, index);
    bool can_go = k->n > 1 && k->v[1].first_index - 1 <= index;
    if (can_go)
        *out = k->v[0];
    pthread_mutex_unlock(&k->lock);
    return can_go;
}

static void drop_oldest(struct kept *k)
{
    pthread_mutex_lock(&k->lock);
    memmove(k->v, k->v + 1, --k->n * sizeof(*k->v));
    pthread_mutex_unlock(&k->lock);
}

/* Logs a failure when it begins, not with every try. */
static void log_failure(struct kept *k, const char *path, int rv)
{
    if (rv != k->purge_trouble)
        log_warn(
            "wal.not_purged", LOG_S("file", path), LOG_S("reason", err_text(rv)),
            LOG_S("effect", "the file still uses disk space, but nothing is lost; copse retries"),
            LOG_S("do", disk_advice_for_log(rv)));
    k->purge_trouble = rv;
}

static int remove_segment(struct kept *k, const struct diskio *io, const char *dir,
                          const struct kept_segment *s)
{
    char *path = segment_path(dir, s->sequence, s->first_index);
    int rv = io->unlink(io->ctx, path);
    if (rv == -ENOENT)
        rv = 0; /* removed by hand, or by a try whose sync failed */
    if (rv == 0) {
        pthread_mutex_lock(&k->dir_sync);
        rv = io->sync_dir(io->ctx, dir);
        pthread_mutex_unlock(&k->dir_sync);
    }
    if (rv < 0)
        log_failure(k, path, rv);
    mem_free(path);
    return rv;
}

int kept_purge(struct kept *k, const struct diskio *io, const char *dir, uint64_t index,
               size_t *removed)
{
    struct kept_segment s;
    *removed = 0;
    while (oldest(k, index, &s)) {
        int rv = remove_segment(k, io, dir, &s);
        if (rv < 0)
            return rv;
        drop_oldest(k);
        segment_note_purge(io, dir, s.sequence);
        (*removed)++;
    }
    k->purge_trouble = 0;
    return 0;
}

/* Returns NULL for a segment that may be purged, or has been. */
static struct kept_segment *find_needed_locked(struct kept *k, uint64_t sequence)
{
    size_t first = 0;
    while (first + 1 < k->n && k->v[first + 1].first_index - 1 <= k->unneeded_index)
        first++;
    return sequence >= k->v[first].sequence ? &k->v[sequence - k->v[0].sequence] : NULL;
}

bool kept_is_missing(struct kept *k, const char *dir, uint64_t snapshot_index)
{
    bool is_missing = false;
    pthread_mutex_lock(&k->lock);
    k->unneeded_index = num_max(k->unneeded_index, snapshot_index);
    for (struct kept_segment *s = &k->v[k->n - 1]; s != NULL && !is_missing;) {
        struct stat st;
        uint64_t sequence = s->sequence;
        char *path = segment_path(dir, sequence, s->first_index);
        pthread_mutex_unlock(&k->lock); /* the log thread must not wait for this call */
        int errnum = stat(path, &st) == 0 ? 0 : errno;
        mem_free(path);
        pthread_mutex_lock(&k->lock);
        s = find_needed_locked(k, sequence);
        is_missing = s != NULL && (errnum == ENOENT || errnum == ENOTDIR);
        /* Some file systems keep an inode number only while the file is open. */
        if (errnum == 0 && s != NULL && s == &k->v[k->n - 1]) {
            if (s->inode == 0)
                s->inode = st.st_ino;
            is_missing = s->inode != st.st_ino;
        }
        s = find_needed_locked(k, sequence - 1);
    }
    pthread_mutex_unlock(&k->lock);
    return is_missing;
}
