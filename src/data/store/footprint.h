/* footprint: estimates of the memory that data takes, the allocator's share included. They depend
 * on the data alone, so they agree on all members and after a restart. For the writer. */
#pragma once

#include "data/store/store.h"

struct account_op;
struct node;

/* With all below it, timers and history aside, in constant time. Readers may call this too. */
uint64_t footprint_of_node(const struct node *n);
/* Of the open version. */
uint64_t footprint_of_store(const struct store *s);
/* Visits every user and role. NULL is fine. */
uint64_t footprint_of_accounts(const struct accounts *a);

/* By how much OP would change the footprint, timers and history aside; 0 if it would be refused. */
int64_t footprint_of_op(struct store *s, const struct store_op *op);
/* What the history would grow by if OP were a change. A delete only moves data there. */
uint64_t footprint_of_change(const struct store *s, const struct store_op *op);
/* Of the node that OP writes, and of the directories on its path from byte MISSING_FROM on. */
int64_t footprint_of_new_node(const struct store_op *op, size_t missing_from);
/* What OP would add to the accounts, at most. */
uint64_t footprint_of_account_op(const struct store *s, const struct account_op *op);
