/* feed: the events of one watched path, which all its watchers share.
 *
 *     slot ─► slot ─► slot ─► empty slot ◄── the hub appends here
 *      ▲               ▲        ▲
 *   slow watcher    watcher   watcher that has all events
 *
 * A watcher holds only the slot that it reads next. So an event costs one slot however many watch
 * its path, and is freed when the last of them has passed it. The engine fills each slot once, and
 * any thread may read it from then on. */
#pragma once

#include "data/store/event.h"

struct feed_slot {
    atomic_uint refs;       /* of watchers, and of the slot before; the hub holds the empty one */
    _Atomic uint64_t index; /* FEED_EMPTY until the fields below are set */
    struct event *event;    /* NULL: a gap. Events from `index` on were left out */
    uint64_t position;      /* the hub's own count, which tells how far a watcher is behind */
    struct feed_slot *next;
};

#define FEED_EMPTY UINT64_MAX

/* Returns one reference to an empty slot. */
struct feed_slot *feed_slot_new(void);
/* Fills the empty slot *TAIL, and moves *TAIL to a new one. Shares EVENT. */
void feed_append(struct feed_slot **tail, uint64_t index, struct event *event, uint64_t position);
/* For feed_slot_unref: frees SLOT, and the following slots that nobody else holds. */
void feed_slot_free(struct feed_slot *slot);

static inline struct feed_slot *feed_slot_ref(struct feed_slot *slot)
{
    atomic_fetch_add_explicit(&slot->refs, 1, memory_order_relaxed);
    return slot;
}

static inline void feed_slot_unref(struct feed_slot *slot)
{
    if (atomic_fetch_sub(&slot->refs, 1) == 1)
        feed_slot_free(slot);
}

/* Moves *CURSOR from a filled slot to the next one. */
static inline void feed_advance(struct feed_slot **cursor)
{
    struct feed_slot *passed = *cursor;
    *cursor = feed_slot_ref(passed->next);
    feed_slot_unref(passed);
}
