#include "api/common/listing.h"

#include "base/mem.h"
#include "base/num.h"
#include "data/codec/dump.h"
#include "data/codec/render.h"

struct unsent_events {
    struct event **events; /* one reference to each from `next` on */
    unsigned n, next;
    size_t sent_bytes; /* of the next one */
    struct span tail;
};

/* Its source is one of `get`, `dump` and `unsent`. */
struct api_listing {
    struct store *store; /* NULL: it has no pin */
    int pin;
    struct render_get *get;
    struct shared_past *past;
    struct dump *dump;
    struct unsent_events unsent;
    struct buf first; /* rendered before it was known to be large */
    bool more;
};

struct api_listing *listing_new(struct view *view, struct render_get *g, struct buf *first,
                                struct shared_past *past)
{
    struct store *s = engine_store(view->engine);
    int pin = view_keep(view);
    if (pin < 0)
        return NULL;
    struct api_listing *l = mem_zalloc(sizeof *l);
    *l = (struct api_listing){
        .store = s, .pin = pin, .get = g, .past = past, .first = *first, .more = true};
    *first = (struct buf){0};
    return l;
}

struct api_listing *listing_of_dump(struct store *s, const struct engine_dump *d)
{
    struct api_listing *l = mem_zalloc(sizeof *l);
    *l = (struct api_listing){.store = s, .pin = d->pin, .dump = d->dump, .more = true};
    return l;
}

struct api_listing *listing_of_events(struct span head, struct event *const *events, unsigned n,
                                      struct span tail)
{
    struct api_listing *l = mem_zalloc(sizeof *l);
    *l = (struct api_listing){.unsent = {.n = n, .tail = tail}, .more = true};
    l->unsent.events = mem_alloc(n * sizeof(struct event *));
    for (unsigned i = 0; i < n; i++)
        l->unsent.events[i] = event_ref(events[i]);
    buf_span(&l->first, head);
    return l;
}

/* Returns false after the tail. */
static bool add_events(struct unsent_events *u, struct buf *b, size_t max)
{
    for (; u->next < u->n; u->next++) {
        struct span rest = span_from(event_json(u->events[u->next]), u->sent_bytes);
        size_t bytes = num_min(rest.len - 1, max); /* without its newline */
        buf_add(b, rest.ptr, bytes);
        u->sent_bytes += bytes;
        max -= bytes;
        if (bytes < rest.len - 1)
            return true;
        event_unref(u->events[u->next]);
        u->sent_bytes = 0;
        if (u->next + 1 < u->n)
            buf_char(b, ',');
    }
    buf_span(b, u->tail);
    return false;
}

bool api_listing_is_pinned(const struct api_listing *l)
{
    return l->store != NULL;
}

size_t api_listing_held_bytes(const struct api_listing *l)
{
    return l->past != NULL ? shared_past_bytes_of_each(l->past) : 0;
}

bool api_listing_more(struct api_listing *l, struct buf *b, size_t max)
{
    if (l->first.len > 0) {
        buf_span(b, buf_as_span(&l->first));
        buf_fini(&l->first);
        return true;
    }
    if (!l->more)
        return false;
    size_t before = b->len;
    if (l->get != NULL)
        l->more = render_get_more(l->get, b, max);
    else if (l->dump != NULL)
        l->more = dump_more(l->dump, b, max);
    else
        l->more = add_events(&l->unsent, b, max);
    return b->len > before;
}

void api_listing_free(struct api_listing *l)
{
    if (l == NULL)
        return;
    render_get_free(l->get);
    shared_past_release(l->past);
    dump_free(l->dump);
    for (unsigned i = l->unsent.next; i < l->unsent.n; i++)
        event_unref(l->unsent.events[i]);
    mem_free(l->unsent.events);
    if (api_listing_is_pinned(l))
        store_pin_release(l->store, l->pin);
    buf_fini(&l->first);
    mem_free(l);
}
