/* dump_node: a node in a snapshot, both ways. */
#pragma once

#include "data/codec/lines.h"
#include "data/store/bulk.h"

struct node;

/* What is left of the line of a node. A long value is written in parts, because its line can be six
 * times its size. The line is complete when `value` is empty. */
struct node_rest {
    struct span value, end;
    bool is_text;
};

/* Appends the object and then END, or leaves a long value and END to REST, which borrows both. */
void dump_write_node(struct buf *b, struct span path, const struct node *n, struct span end,
                     struct node_rest *rest);
/* Appends the next part of a line that is not complete. */
void dump_continue_node(struct buf *b, struct node_rest *rest);
/* The spans of OUT borrow from the line, or from PATH and VALUE, which are written anew. False with
 * L->want set. */
bool load_node(struct line *l, struct buf *path, struct buf *value, struct bulk_node *out);
