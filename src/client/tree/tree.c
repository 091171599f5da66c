#include "client/tree/tree.h"

#include "base/mem.h"
#include "base/rfc3339.h"
#include "client/tree/key_path.h"

#include <stdlib.h>

struct tree_node tree_node_of(const struct key_node *node)
{
    struct tree_node packed = {.key = node->key,
                               .value = node->value,
                               .modified = node->modified,
                               .ttl_s =
                                   (node->ttl_s > 0 ? (uint64_t)node->ttl_s : 0) & TREE_TTL_MAX_S,
                               .is_dir = node->is_dir,
                               .is_empty = !node->has_children,
                               .damaged_key = node->has_lost_name,
                               .damaged_value = node->has_lost_bytes,
                               .is_partial = node->count > 0 || (!node->is_dir && !node->has_value),
                               .is_leased = node->is_leased};

    if (node->expiration.len > 0)
        packed.has_expiration = rfc3339_read(node->expiration, &packed.expires_ns);
    if (node->mode.len > 0) {
        unsigned mode = KEY_RECORDED | KEY_CLOSED; /* if a later version has other names */

        (void)key_mode_read(node->mode, &mode);
        packed.mode = mode & KEY_MODE_ALL;
    }
    return packed;
}

struct tree_node *tree_add_borrowed(struct tree *tree, const struct tree_node *node)
{
    tree->nodes = mem_grow(tree->nodes, tree->count, sizeof(*node));
    tree->nodes[tree->count] = *node;
    return &tree->nodes[tree->count++];
}

struct tree_node *tree_add(struct tree *tree, const struct tree_node *node)
{
    struct tree_node *copy = tree_add_borrowed(tree, node);

    copy->key = text_store_keep(&tree->texts, node->key);
    copy->value = text_store_keep(&tree->texts, node->damaged_value ? SPAN("") : node->value);
    return copy;
}

static int by_key(const void *a, const void *b)
{
    const struct tree_node *x = a, *y = b;

    return key_path_order(x->key, y->key);
}

/* Most trees, such as the output of `export`, are already sorted. */
void tree_sort(struct tree *tree)
{
    for (size_t i = 1; i < tree->count; i++) {
        if (by_key(&tree->nodes[i - 1], &tree->nodes[i]) > 0) {
            qsort(tree->nodes, tree->count, sizeof(*tree->nodes), by_key);
            return;
        }
    }
}

size_t tree_range_seek(struct tree_range range, struct span path)
{
    size_t low = 0, high = range.count;

    while (low < high) {
        size_t middle = low + (high - low) / 2;

        if (key_path_order(tree_range_path(range, middle), path) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

const struct tree_node *tree_range_find(struct tree_range range, struct span path)
{
    size_t at = tree_range_seek(range, path);

    return at < range.count && span_eq(tree_range_path(range, at), path) ? &range.nodes[at] : NULL;
}

const struct tree_node *tree_find_key(const struct tree *tree, struct span key)
{
    return tree_range_find(tree_range_of(tree, 0), span_eq(key, SPAN("/")) ? SPAN("") : key);
}

const struct tree_node *tree_end_of(const struct tree *tree, const struct tree_node *node)
{
    const struct tree_node *end = node + 1;

    while (end < tree->nodes + tree->count && key_path_is_below(end->key, node->key))
        end++;
    return end;
}

void tree_fini(struct tree *tree)
{
    mem_free(tree->nodes);
    text_store_fini(&tree->texts);
    *tree = (struct tree){0};
}
