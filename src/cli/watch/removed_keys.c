#include "cli/watch/removed_keys.h"

#include "cli/watch/key_check.h"
#include "client/requests/fetch_tree.h"
#include "client/tree/key_path.h"

/* Sets the empty `part` to what `e` removes of the watched key. Returns false if that is nothing.
 * quirk: among past events, a watch of /web2 also finds the removal of /web. */
static bool find_part(const struct waiter *w, const struct event_reply *e, struct buf *part)
{
    struct span dir = node_text(e->node, "key");

    fetch_tree_clean_key(w->key, part);
    if (!key_path_is_below(dir, buf_as_span(part)))
        return key_path_is_within(buf_as_span(part), dir);
    buf_clear(part);
    buf_span(part, dir);
    return true;
}

bool removed_keys_concern(const struct waiter *w, const struct event_reply *e)
{
    SCOPED(buf) part = {0};
    return find_part(w, e, &part);
}

static void spare_newer(json_t *gone, const json_t *node, uint64_t index)
{
    const json_t *child;
    size_t i;

    if (!node_is_dir(node) && node_number(node, "modifiedIndex") > index)
        json_object_del(gone, json_text(json_object_get(node, "key")));
    json_array_foreach(json_object_get(node, "nodes"), i, child) spare_newer(gone, child, index);
}

/* A tree that is swapped in is first removed, and then written, although no read finds it missing.
 * So a key that is back gets only the event of its new value. If this read fails, it gets both. */
static void spare_returned(struct session *s, const struct waiter *w, const char *part,
                           uint64_t index, json_t *gone)
{
    SCOPED(key_request) r = {.key = part, .base.is_fresh = true};
    SCOPED(event_reply) e = {0};
    SCOPED(fail) f = {0};

    buf_printf(&r.query, "keys&quorum=true&%s",
               w->recursive && w->forever ? "recursive=true" : "limit=1");
    if (key_request_send(s, &r, &e, NULL, &f) == 0)
        spare_newer(gone, e.node, index);
}

void removed_keys_queue(struct session *s, struct waiter *w, const struct event_reply *e)
{
    uint64_t index = node_number(e->node, "modifiedIndex");
    SCOPED(buf) part = {0};

    if (!find_part(w, e, &part))
        return;

    json_auto_t *gone = known_keys_within(w->known.marks, buf_as_span(&part));
    json_t *mark;
    const char *key;

    if (index <= w->unknown_until && !key_check_was_missing(w->check, index))
        json_object_set_new_nocheck(gone, buf_cstr(&part), json_null());
    if (json_object_size(gone) > 0 && !w->directories)
        spare_returned(s, w, buf_cstr(&part), index, gone);
    json_object_foreach(gone, key, mark)
    {
        if (w->directories)
            known_keys_note(&w->known, key, NULL);
        else
            known_keys_queue(&w->known, e->action, key, index);
    }
}
