/* walk: visits all nodes below a directory in path order. It has its own stack, because users
 * choose the depth. */
#pragma once

#include "base/buf.h"
#include "data/store/read.h"

struct walk {
    struct buf path; /* of the node returned last */
    struct walk_level *levels;
    size_t depth;
};

/* TOP is the node at PATH. It is not visited itself. */
void walk_begin(struct walk *w, const struct node *top, struct span path);
/* NULL at the end, and from then on. */
const struct node *walk_next(struct walk *w);
void walk_fini(struct walk *w);
