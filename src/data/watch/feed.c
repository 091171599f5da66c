#include "data/watch/feed.h"

#include "base/mem.h"

struct feed_slot *feed_slot_new(void)
{
    struct feed_slot *slot = mem_alloc_cached(sizeof *slot);
    *slot = (struct feed_slot){.refs = 1, .index = FEED_EMPTY};
    return slot;
}

void feed_append(struct feed_slot **tail, uint64_t index, struct event *event, uint64_t position)
{
    struct feed_slot *slot = *tail;
    slot->event = event != NULL ? event_ref(event) : NULL;
    slot->position = position;
    slot->next = feed_slot_new();
    atomic_store_explicit(&slot->index, index, memory_order_release);
    feed_advance(tail);
}

void feed_slot_free(struct feed_slot *slot)
{
    do {
        struct feed_slot *next = slot->next;
        event_unref(slot->event);
        mem_free_cached(slot, sizeof *slot);
        slot = next;
    } while (slot != NULL && atomic_fetch_sub(&slot->refs, 1) == 1);
}
