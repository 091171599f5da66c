#include "rig.h"

enum v2_code listen_from(struct hub *h, struct subscription *s, subscriber_hear *hear,
                         uint64_t *oldest)
{
    *oldest = hub_oldest(h);
    subscription_release(s);
    if (s->after + 1 < *oldest)
        return V2_EVENT_INDEX_CLEARED;
    hub_show(h);
    for (struct event_block *b; (b = hub_past(h, s->after, oldest)) != NULL; event_block_unref(b)) {
        for (unsigned i = event_block_behind(b, s->after); i < b->n; i++) {
            if (!hub_matches(s, b->events[i]))
                continue;
            hear(s, b->events[i]);
            if (!s->stream) {
                event_block_unref(b);
                return V2_OK;
            }
        }
        s->after = b->events[b->n - 1]->index;
    }
    ck_assert_uint_ge(s->after, hub_newest_past(h));
    hub_subscribe(h, s);
    subscriber_read_recent(s, hear);
    return V2_OK;
}
