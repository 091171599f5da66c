/* txn_digest: a number that tells whether a planned list of operations is still right. Unlike a
 * tree index, it stays the same while services write their own keys with a ttl or a lease. It is a
 * condition in the log, so the way in which it is computed can never change. */
#pragma once

#include "data/store/node.h"
#include "data/store/txn.h"

/* Covers what the list `then` of T replaces or deletes, and whether a directory above that is
 * temporary. If C asks for TXN_PERMANENT, it also covers all permanent nodes at or below the key of
 * C, which takes time for each node there. */
uint64_t txn_digest(const struct node *root, const struct txn *t, const struct txn_condition *c);
