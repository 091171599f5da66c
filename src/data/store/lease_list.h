/* lease_list: all leases at one moment. The writer copies them as they are, which takes a moment;
 * any thread may then put them in order and read them. */
#pragma once

#include "data/store/lease_table.h"

struct lease_list {
    struct buf bytes;
    uint32_t n;
    size_t *at; /* of each in bytes, once they are in order */
};

/* What stands in a list. Spans are borrowed. */
struct lease_view {
    struct span key;
    uint64_t created, end_ns;
    uint32_t ttl_s;
    struct span bound; /* for lease_next_bound */
};

/* The writer. OUT is written anew. */
void lease_list_take(struct lease_list *out, const struct lease_table *t);
void lease_list_fini(struct lease_list *l);
/* By created. */
void lease_list_sort(struct lease_list *l);
/* The I-th of a sorted list. */
struct lease_view lease_list_get(const struct lease_list *l, uint32_t i);
