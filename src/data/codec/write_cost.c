#include "data/codec/write_cost.h"

#include "base/json/jsonw.h"
#include "data/store/edit.h"
#include "data/store/node.h"

#define NODE_JSON_BYTES 96   /* of a node in a result, without its key and value */
#define SMALL_BYTES     2048 /* of the key, the new value and the old one together */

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

bool write_cost_is_small(const struct node *root, const struct store_op *op)
{
    const struct node *old = edit_node_at(root, op->path);
    return op->path.len + op->value.len + (old != NULL ? old->value_len : 0) <= SMALL_BYTES;
}
