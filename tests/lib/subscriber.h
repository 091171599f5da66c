/* A subscriber that reads all its events at once, on the thread of the hub. */
#pragma once

#include "base/check.h"
#include "data/watch/subscription.h"

typedef void subscriber_hear(struct subscription *s, struct event *event);

/* After hub_subscribe. */
static inline void subscriber_read_recent(struct subscription *s, subscriber_hear *hear)
{
    for (unsigned i = 0; s->recent != NULL && i < s->recent->n; i++)
        hear(s, s->recent->events[i]);
    event_block_unref(s->recent);
    s->recent = NULL;
}

/* After a wake. Expects no gap. */
static inline void subscriber_read_news(struct subscription *s, subscriber_hear *hear)
{
    (void)subscription_take_news(s);
    for (bool wants_more = true; wants_more && subscription_has_unread(s);) {
        struct event *event = subscription_read(s);
        CP_ASSERT(event != NULL);
        if (event->index > s->after) {
            hear(s, event);
            wants_more = s->stream;
        }
        event_unref(event);
    }
}
