/* Hashes of a store's data that are the same on every machine and in every version. Each function
 * continues `hash`. */
#pragma once

#include "data/store/read.h"
#include "data/store/store.h"

uint64_t data_hash_numbers(uint64_t hash, uint64_t a, uint64_t b, uint64_t c);
uint64_t data_hash_span(uint64_t hash, struct span s);
/* Covers the names, values and indexes of all nodes below `dir`, and optionally their TTLs. */
uint64_t data_hash_tree(uint64_t hash, const struct node *dir, bool with_ttls);
/* Covers the index, nodes, TTLs, users and roles that `store` has published. */
uint64_t data_hash_all(struct store *store);
