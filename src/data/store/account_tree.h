/* Users or roles in the order of their names, as an immutable tree that is balanced by weight. A
 * change makes new nodes only on the way to its account, and shares all others with the old tree.
 * Any thread may read or release a tree. NULL is the empty one. */
#pragma once

#include "base/span.h"

#include <stdatomic.h>
#include <stdint.h>

/* A user or a role. It is one block of memory that begins with its count of references. */
struct account_entry {
    atomic_uint *refs;
    const struct span *name;
};

struct account_tree {
    atomic_uint refs;
    uint32_t count; /* of its entries */
    struct account_entry entry;
    struct account_tree *side[2]; /* the lower names, and the higher ones */
};

struct account_tree *account_tree_ref(struct account_tree *tree);
void account_tree_unref(struct account_tree *tree);

/* Returns the user or role, or NULL. */
void *account_tree_find(const struct account_tree *tree, struct span name);
/* Returns the user or role at a position below the count. */
void *account_tree_at(const struct account_tree *tree, uint32_t position);

/* These leave `tree` as it is, and return a new one with one reference. */

/* Adds a reference to the entry, which replaces one of the same name. */
struct account_tree *account_tree_with(const struct account_tree *tree, struct account_entry entry);
/* The name must be in the tree. */
struct account_tree *account_tree_without(const struct account_tree *tree, struct span name);
