/* The operations that turn the tree of the server into that of the source. Both trees are in the
 * same order, so one pass over them finds all differences. No input or output. */
#pragma once

#include "cli/common/fetch_tree.h"
#include "cli/tree/tree_input.h"

#include <jansson.h>

struct push_counts {
    size_t written, deleted, unchanged; /* values, and empty directories */
};

struct push_plan {
    json_t *transaction; /* the body for /v2/txn; NULL if nothing differs */
    struct push_counts counts;
    struct buf preview;  /* a line for each change */
    struct buf warnings; /* lines */
    struct buf error;
};

/* `present` is empty if the key is missing. `deletes` is --delete. Returns false, with the error
 * set, if the push is impossible. Finish the plan in any case. */
bool push_plan_make(struct push_plan *plan, const struct tree_input *wanted,
                    const struct fetched_tree *present, bool deletes) CP_MUST_CHECK;
void push_plan_fini(struct push_plan *plan);

/* The key that `wanted` is pushed to. */
struct span push_key(const struct tree_input *wanted);
