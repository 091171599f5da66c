#include "data/codec/write_cost.h"

#include "base/json/jsonw.h"
#include "data/store/edit.h"
#include "data/store/footprint.h"
#include "data/store/node.h"

#define NODE_JSON_BYTES 96   /* of a node in a result, without its key and value */
#define SMALL_BYTES     2048 /* of the key, the new value and the old one together */
/* A tree is small below this part of what one write may need. Even as JSON, it is then a tenth. */
#define SMALL_TREE_PARTS 64

static uint64_t result_bytes(const struct node *root, const struct store_op *op)
{
    uint64_t node_bytes = NODE_JSON_BYTES + jsonw_str_bytes(op->path);
    const struct node *old = op->exist != OP_EXIST_NO ? edit_node_at(root, op->path) : NULL;
    uint64_t old_bytes = 0;
    if (old != NULL)
        old_bytes = node_bytes + (node_is_dir(old) ? 0 : jsonw_str_bytes(node_value(old)));
    if (op->verb == OP_GET)
        return old_bytes;
    if ((op->flags & OP_REFRESH) != 0)
        return 2 * old_bytes;
    return old_bytes + node_bytes + jsonw_str_bytes(op->value);
}

uint64_t write_cost_bytes(const struct node *root, const struct store_op *op)
{
    return 2 * (op->path.len + op->value.len) + result_bytes(root, op);
}

/* A value is replaced only once, so all writes together show no more than the tree holds. While
 * that is little, the look-up is saved. But refreshes and comparisons can show a value many times.
 */
bool write_cost_is_small(const struct node *root, const struct store_op *op, uint64_t most_bytes)
{
    const struct node *old = NULL;
    if ((op->flags & (OP_REFRESH | OP_HAS_PREV_VALUE)) != 0 ||
        footprint_of_node(root) > most_bytes / SMALL_TREE_PARTS)
        old = edit_node_at(root, op->path);
    return op->path.len + op->value.len + (old != NULL ? old->value_len : 0) <= SMALL_BYTES;
}
