/* room: whether the disk has room for the log. Three threads find out: one looks for the files, one
 * writes, and one makes segments. The owner is told when the result changes. Private to disk. */
#pragma once

#include <pthread.h>
#include <stdint.h>

/* The first one that is in trouble is told. */
enum room_use { ROOM_IN_PLACE, ROOM_TO_WRITE, ROOM_FOR_SEGMENT, ROOM_USES };

struct room {
    const char *dir;                       /* borrowed; for messages */
    void (*space)(void *ctx, int trouble); /* as in wal_conf; with the lock, so in order */
    void *ctx;
    /* Guarded by lock. */
    pthread_mutex_t lock;
    int troubles[ROOM_USES];
    int told;
};

void room_init(struct room *r, const char *dir, void (*space)(void *ctx, int trouble), void *ctx);
void room_fini(struct room *r);
/* TROUBLE: 0, or why there is no room for BYTES of this use. */
void room_note(struct room *r, enum room_use use, int trouble, uint64_t bytes);

/* Waits for the next try: until COND is signalled, or for a second. */
void room_wait(pthread_cond_t *cond, pthread_mutex_t *lock);
