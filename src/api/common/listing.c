/* listing: an answer too large for one buffer, or a backup, rendered piece by piece from a version
 * that stays pinned. */
#include "api/common/listing.h"

#include "base/mem.h"
#include "data/codec/dump.h"
#include "data/codec/render.h"

struct api_listing {
    struct store *store;
    int pin;
    struct render_get *get; /* NULL: a backup */
    struct shared_past *past;
    struct dump *dump;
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
    l->more = l->dump != NULL ? dump_more(l->dump, b, max) : render_get_more(l->get, b, max);
    return b->len > before;
}

void api_listing_free(struct api_listing *l)
{
    if (l == NULL)
        return;
    render_get_free(l->get);
    shared_past_release(l->past);
    dump_free(l->dump);
    store_pin_release(l->store, l->pin);
    buf_fini(&l->first);
    mem_free(l);
}
