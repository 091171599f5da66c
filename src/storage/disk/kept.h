/* kept: which segments of the log are there, and removing the oldest. Segments go in front, one by
 * one and each durably before the next, so that what is there has no gap at any moment. Private to
 * disk. */
#pragma once

#include "storage/disk/segment.h"

#include <pthread.h>

struct kept_segment {
    uint64_t sequence, first_index;
    ino_t inode; /* as kept_is_missing first saw it while it was the last; otherwise 0 */
};

struct kept {
    /* Guarded by lock. */
    pthread_mutex_t lock;
    struct kept_segment *v; /* in order; owned */
    size_t n;
    uint64_t unneeded_index; /* a snapshot holds the entries up to this one */
    /* The system reports a failed write of the directory to one sync only. While this is held, that
     * is the sync which makes the name of a new segment durable, and not one after a removal. */
    pthread_mutex_t dir_sync;
    int purge_trouble; /* logged last; of the thread that purges */
};

void kept_init(struct kept *k);
void kept_fini(struct kept *k);
/* A segment has its lasting name. In the order of sequences. */
void kept_add(struct kept *k, uint64_t sequence, uint64_t first_index);
/* Gives the segment its lasting name, durably, and adds it. */
int kept_publish(struct kept *k, const struct diskio *io, const char *dir, struct segment *s,
                 uint64_t first_index) CP_MUST_CHECK;
/* Removes, from the oldest on, each segment whose successor begins with INDEX + 1 or before. Never
 * the last. Gives how many went. A failure ends it with a log line. Nothing is lost by that, and
 * the next call tries again. Any one thread at a time. */
int kept_purge(struct kept *k, const struct diskio *io, const char *dir, uint64_t index,
               size_t *removed) CP_MUST_CHECK;
/* Returns true if a segment with entries after SNAPSHOT_INDEX does not exist, or if another file
 * has taken the place of the last one. Other errors do not count. Any thread. */
bool kept_is_missing(struct kept *k, const char *dir, uint64_t snapshot_index);
