#include "client/tree/tree.h"

#include "base/mem.h"
#include "client/tree/key_path.h"

#include <stdlib.h>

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
