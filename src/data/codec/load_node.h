/* load_node: the line of a node in a snapshot. For load.c. */
#pragma once

#include "data/codec/lines.h"
#include "data/store/bulk.h"

/* The spans of OUT borrow from the line, or from PATH and VALUE, which are written anew. False with
 * L->want set. */
bool load_node(struct line *l, struct buf *path, struct buf *value, struct bulk_node *out);
