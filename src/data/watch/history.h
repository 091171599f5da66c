/* history: the newest events, for whoever continues in the past. Only events count, not indexes
 * without one; refreshes are none. It is bounded in events and in bytes, because one event can be
 * as large as a request. The newest event may exceed that bound, because a long poll that continues
 * with the next index should not fail for one large value. Only the memory limits its size.
 *
 * The events lie in blocks (data/store/event_list.h). The engine fills the newest block and alone
 * reads it; all others are full and never change, so any thread may read them. */
#pragma once

#include "data/store/event_list.h"

#include <pthread.h>
#include <stddef.h>
#include <stdint.h>

struct history {
    size_t events_max, bytes_max; /* bytes_max 0: no bound */
    size_t event_bytes_max;       /* a larger event clears the history, and is not kept */
    size_t events, bytes;         /* kept; bytes of their paths and JSON */
    size_t block_bytes;           /* of the newest block */
    uint64_t last;                /* newest index, with or without event */
    _Atomic uint64_t lost;        /* all events above it are kept */
    _Atomic uint64_t shown;       /* other threads get events up to it */
    pthread_mutex_t lock;         /* other threads read the blocks, the engine changes them */
    struct event_block **blocks;  /* from `first` on, the newest last; never none */
    size_t first, n_blocks, cap;
    uint64_t now_ms;  /* monotonic; set by the engine */
    unsigned dropped; /* events at the front of the first block that are not kept any more */
};

/* EVENTS_MAX (≥ 1) events and BYTES_MAX bytes are kept, but always the newest event. */
void history_init(struct history *y, size_t events_max, size_t bytes_max);
void history_fini(struct history *y);
/* Changes the bound in bytes, and drops what is beyond it. */
void history_limit(struct history *y, size_t bytes_max);
/* Shares E, of that INDEX; NULL: the index has no event. Indexes only grow. */
void history_add(struct history *y, uint64_t index, struct event *e);
/* Nothing up to LAST is kept. */
void history_reset(struct history *y, uint64_t last);
/* The block that is being filled. */
static inline struct event_block *history_newest(const struct history *y)
{
    return y->blocks[y->first + y->n_blocks - 1];
}

/* All that is kept. */
struct event_list history_list(struct history *y);

/* The newest event that other threads can read; those behind it are in the newest block. */
uint64_t history_full(const struct history *y);
/* What was added is published: other threads may read it. */
void history_show(struct history *y);

/* Any thread: gives a reference to the first full block with an event above AFTER; NULL if there is
 * none, or if AFTER + 1 < *OLDEST: then events behind AFTER are lost. */
struct event_block *history_read(struct history *y, uint64_t after, uint64_t *oldest);

/* Events from here on are all kept. Any thread. */
static inline uint64_t history_oldest(const struct history *y)
{
    return atomic_load(&y->lost) + 1;
}
