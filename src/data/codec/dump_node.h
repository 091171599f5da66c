/* dump_node: a node in a snapshot, both ways. */
#pragma once

#include "data/codec/lines.h"
#include "data/store/bulk.h"

struct node;

/* Appends the object, without a newline. */
void dump_write_node(struct buf *b, struct span path, const struct node *n);
/* The same for a key whose value is UTF-8, up to the opening quote of that value. */
void dump_begin_text_node(struct buf *b, struct span path, const struct node *n);
/* The spans of OUT borrow from the line, or from PATH and VALUE, which are written anew. False with
 * L->want set. */
bool load_node(struct line *l, struct buf *path, struct buf *value, struct bulk_node *out);
