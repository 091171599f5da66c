#include "data/watch/subscription.h"

static const struct feed_slot *oldest_slot(const struct subscription *s)
{
    const struct feed_slot *oldest = s->watchers[0].cursor;
    for (unsigned i = 1; i < s->n_watchers; i++) {
        if (atomic_load(&s->watchers[i].cursor->index) < atomic_load(&oldest->index))
            oldest = s->watchers[i].cursor;
    }
    return oldest;
}

struct event *subscription_read(struct subscription *s)
{
    const struct feed_slot *slot = oldest_slot(s);
    struct event *event = slot->event != NULL ? event_ref(slot->event) : NULL;
    s->read = atomic_load(&slot->index);
    for (unsigned i = 0; i < s->n_watchers; i++) { /* several paths may have the same event */
        if (atomic_load(&s->watchers[i].cursor->index) == s->read)
            feed_advance(&s->watchers[i].cursor);
    }
    return event;
}

bool subscription_is_too_slow(const struct subscription *s)
{
    const struct feed_slot *slot = oldest_slot(s);
    return atomic_load(&slot->index) != FEED_EMPTY && slot->position < atomic_load(&s->horizon);
}

void subscription_release(struct subscription *s)
{
    event_block_unref(s->recent);
    s->recent = NULL;
    for (unsigned i = 0; i < s->n_watchers; i++) {
        if (s->watchers[i].cursor != NULL)
            feed_slot_unref(s->watchers[i].cursor);
        s->watchers[i].cursor = NULL;
    }
}
