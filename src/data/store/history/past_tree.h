/* past_tree: a key, and all below it, as it was at an earlier index. The reader undoes the later
 * changes in a private copy-on-write layer over its pinned version. The cost depends on the number
 * of changes, not on the size of the tree. */
#pragma once

#include "data/store/history/past.h"

struct past_tree;

/* INDEX is from past_resolve for the same version and key. Nodes are valid while V is pinned.
 * Returns NULL if the tree takes more than about BYTES_MAX of memory. */
struct past_tree *past_tree_new(const struct version *v, struct span key, uint64_t index,
                                size_t bytes_max);
/* The same for a long pin. That keeps no recent changes, so the tree has copies of their nodes. */
struct past_tree *past_tree_new_lasting(const struct version *v, struct span key, uint64_t index,
                                        size_t bytes_max);
size_t past_tree_bytes(const struct past_tree *t);
/* Call it before V is unpinned. NULL is fine. */
void past_tree_free(struct past_tree *t);

/* As read_find, for the key of T. The node works with all of read.h and
 * with render_get, but has no tree index. */
enum v2_code past_tree_find(const struct past_tree *t, struct span key, const struct node **out,
                            size_t *cause_len);
/* As read_is_below_temporary, for the key of T. */
bool past_tree_is_below_temporary(const struct past_tree *t, struct span key);
