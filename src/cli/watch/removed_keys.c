#include "cli/watch/removed_keys.h"

#include "cli/watch/key_check.h"
#include "client/requests/fetch_tree.h"
#include "client/tree/key_path.h"

#define EMPTY_ENTRIES_MAX 100 /* of a directory that can count as empty */

/* Sets the empty `part` to what `e` removes of the watched key. Returns false if that is nothing.
 * quirk: among past events, a watch of /web2 also finds the removal of /web. */
static bool find_part(const struct waiter *w, const struct event_reply *e, struct buf *part)
{
    struct span dir = e->node->key;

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

static void spare_newer(json_t *gone, const struct key_node *node, uint64_t index)
{
    if (!node->is_dir && node->modified > index)
        json_object_del(gone, node->key.ptr);
    for (const struct key_node *child = node->nodes; child != NULL; child = child->next)
        spare_newer(gone, child, index);
}

/* A tree that is swapped in is first removed, and then written, although no read finds it missing.
 * So a key that is back gets only the event of its new value. If this read fails, it gets both. */
static void spare_returned(struct session *s, const struct waiter *w, const char *part,
                           uint64_t index, json_t *gone)
{
    bool reads_tree = w->recursive && w->forever;
    const struct key_request r = {.key = part,
                                  .base.is_fresh = true,
                                  .query = {.needs_quorum = true,
                                            .is_recursive = reads_tree,
                                            .limit = reads_tree ? 0 : 1,
                                            .omits_values = true}};
    SCOPED(event_reply) e = {0};
    SCOPED(fail) f = {0};

    if (key_request_send(s, &r, &e, NULL, &f) == 0)
        spare_newer(gone, e.node, index);
}

/* Whether `node` is a directory that has no key, or only hidden ones as its own entries. */
static bool lacks_keys(const struct key_node *node)
{
    size_t entries = 0;

    for (const struct key_node *entry = node->nodes; entry != NULL; entry = entry->next) {
        if (!entry->is_dir || entry->count > 0 || ++entries > EMPTY_ENTRIES_MAX)
            return false;
    }
    return node->is_dir;
}

/* Whether the key history shows that `part` had no keys before the change `index`. The event itself
 * is the same for an empty directory and for a full one. */
static bool was_empty(struct session *s, const char *part, uint64_t index)
{
    SCOPED(buf) dir = {0}, at = {0};
    SCOPED(event_reply) e = {0};
    SCOPED(fail) f = {0};

    buf_printf(&dir, "%s/", part); /* whoever may read only what is in /app may not list /app */
    buf_u64(&at, index - 1);

    const struct key_request r = {.key = buf_cstr(&dir),
                                  .base.is_fresh = true,
                                  .query = {.at = buf_as_span(&at),
                                            .has_depth = true,
                                            .depth = 1,
                                            .limit = EMPTY_ENTRIES_MAX + 1,
                                            .omits_values = true}};

    return key_request_send(s, &r, &e, NULL, &f) == 0 ? lacks_keys(e.node) : fail_is_missing(&f);
}

void removed_keys_queue(struct session *s, struct waiter *w, const struct event_reply *e)
{
    uint64_t index = e->node->modified;
    SCOPED(buf) part = {0};

    if (!find_part(w, e, &part))
        return;

    json_auto_t *gone = json_object();
    const char *key;
    json_t *unused;

    KEY_TABLE_FOREACH (known, &w->known.marks, buf_as_span(&part))
        json_object_set_new_nocheck(gone, known->bytes, json_null());
    if (index <= w->unknown_until && !key_check_was_missing(w->check, index) &&
        !was_empty(s, buf_cstr(&part), index))
        json_object_set_new_nocheck(gone, buf_cstr(&part), json_null());
    if (json_object_size(gone) > 0)
        spare_returned(s, w, buf_cstr(&part), index, gone);
    json_object_foreach(gone, key, unused) known_keys_queue(&w->known, e->action, key, index);
}
