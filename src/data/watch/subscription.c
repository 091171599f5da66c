#include "data/watch/subscription.h"

struct watcher *subscription_merge(struct subscription *s)
{
    struct watcher *next = s->watchers;
    for (struct watcher *w = next + 1; w < s->watchers + s->n_watchers; w++) {
        uint64_t index = atomic_load(&w->cursor->index);
        if (index > s->readable)
            continue;
        if (index < atomic_load(&next->cursor->index))
            next = w;
        else if (index == atomic_load(&next->cursor->index))
            feed_advance(&w->cursor);
    }
    return next;
}

bool subscription_is_too_slow(const struct subscription *s)
{
    for (unsigned i = 0; i < s->n_watchers; i++) {
        const struct feed_slot *slot = s->watchers[i].cursor;
        if (atomic_load(&slot->index) != FEED_EMPTY && slot->position < atomic_load(&s->horizon))
            return true;
    }
    return false;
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
