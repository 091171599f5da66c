/* The nodes of an input and the operations on it are sorted together. One pass then drops what is
 * deleted or replaced, and adds the directories that new keys need. */
#include "deliver/inputs/trial_inputs.h"

#include "base/mem.h"
#include "cli/common/reply.h"
#include "cli/tree/key_path.h"

#include <stdlib.h>

/* The order of items with the same key. */
enum origin { ORIGIN_DELETE, ORIGIN_SET, ORIGIN_REAL };

struct item {
    struct content node;
    enum origin origin;
};

struct merge {
    struct span top; /* the key of the input; empty for the root, as in its nodes */
    struct listing_node *nodes;
    size_t count, room;
};

static int by_key(const void *a, const void *b)
{
    const struct item *x = a, *y = b;
    int order = key_path_order(x->node.key, y->node.key);

    return order != 0 ? order : (int)x->origin - (int)y->origin;
}

static void append(struct merge *m, struct span key, struct span value, bool is_dir)
{
    if (m->count == m->room) {
        m->room = 2 * m->room + 16;
        m->nodes = mem_realloc(m->nodes, m->room * sizeof(*m->nodes));
    }
    m->nodes[m->count++] = (struct listing_node){.key = key, .value = value, .dir = is_dir};
}

/* Directories that hold the last node are there already. */
static void append_with_parents(struct merge *m, const struct content *node)
{
    for (size_t len = m->top.len; len < node->key.len; len++) {
        struct span dir = span_make(node->key.ptr, len);

        if (node->key.ptr[len] == '/' &&
            (m->count == 0 || !key_path_is_within(m->nodes[m->count - 1].key, dir)))
            append(m, dir, SPAN(""), true);
    }
    append(m, node->key, node->value, node->is_dir);
}

/* Returns false if a key would lie below a value. */
static bool merge_items(struct merge *m, const struct item *items, size_t count)
{
    const struct item *deleted = NULL;

    for (const struct item *item = items; item < items + count; item++) {
        struct span key = item->node.key;
        bool is_deleted = deleted != NULL && key_path_is_within(key, deleted->node.key);
        const struct listing_node *last = m->count > 0 ? &m->nodes[m->count - 1] : NULL;

        if (item->origin == ORIGIN_DELETE) {
            deleted = is_deleted ? deleted : item;
            continue;
        }
        if (item->origin == ORIGIN_REAL &&
            (is_deleted || (last != NULL && span_eq(last->key, key))))
            continue;
        if (last != NULL && !last->dir && key_path_is_below(key, last->key))
            return false;
        append_with_parents(m, &item->node);
    }
    return true;
}

static struct item item_of(const json_t *operation)
{
    bool deletes = span_eq(node_text(operation, "action"), SPAN("delete"));

    return (struct item){.node = {.key = node_text(operation, "key"),
                                  .value = node_text(operation, "value"),
                                  .is_dir = node_is_dir(operation)},
                         .origin = deletes ? ORIGIN_DELETE : ORIGIN_SET};
}

static int apply_to_input(struct inputs *out, size_t at, const struct input *real,
                          const json_t *operations, struct err *e)
{
    struct merge m = {.top = real->key.len > 1 ? real->key : SPAN("")};
    size_t count = real->content != NULL ? real->content->count : 0;
    struct item *items = mem_alloc((count + json_array_size(operations) + 1) * sizeof(*items));

    for (size_t i = 0; i < count; i++)
        items[i] = (struct item){real->content[i], ORIGIN_REAL};
    for (size_t i = 0; i < json_array_size(operations); i++) {
        struct item item = item_of(json_array_get(operations, i));

        if (item.origin == ORIGIN_DELETE || key_path_is_within(item.node.key, m.top))
            items[count++] = item;
    }
    qsort(items, count, sizeof(*items), by_key);

    int rc = merge_items(&m, items, count)
                 ? inputs_set(out, at, real->key, m.nodes, m.count, e)
                 : content_refuse(real->key, "it has changed since the trial began", e);

    out->items[at].index = real->index;
    out->items[at].stamp = real->stamp;
    mem_free(m.nodes);
    mem_free(items);
    return rc;
}

struct inputs *trial_inputs_apply(const struct inputs *real, const struct trial_offer *offer,
                                  struct err *e)
{
    struct inputs *out = inputs_new(real->count);

    out->index = real->index;
    memcpy(out->cluster, real->cluster, sizeof(out->cluster));
    for (size_t i = 0; i < real->count; i++) {
        if (apply_to_input(out, i, &real->items[i], offer->operations, e) != 0) {
            inputs_free(out);
            return NULL;
        }
    }
    return out;
}
