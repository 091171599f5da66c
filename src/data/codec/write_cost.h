/* write_cost: estimates of the memory that an operation needs while it is applied to the tree at
 * ROOT. They read the values, because JSON makes them up to six times larger. For any reader. */
#pragma once

#include "data/store/op.h"

struct node;

/* Its log entry, its new node, and its result as JSON, which shows the old value too. */
uint64_t write_cost_bytes(const struct node *root, const struct store_op *op);
/* A quick test for the usual write, which is too small to be worth counting. MOST_BYTES is
 * what one write may need. */
bool write_cost_is_small(const struct node *root, const struct store_op *op, uint64_t most_bytes);
