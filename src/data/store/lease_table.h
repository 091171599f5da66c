/* lease_table: which leases there are, when each ends, and which keys are bound to it. Times are of
 * the lease clock, which only runs while there is a leader (cluster/state/state_machine.c).
 * For the writer only. Never looks at the tree: leases.c does. */
#pragma once

#include "base/buf.h"
#include "base/proto/limits.h"

#include <stdbool.h>
#include <stdint.h>

/* A key that goes when the lease ends, unless another node stands there by then. */
struct lease_bound {
    struct span key;
    uint64_t created;
};

struct lease {
    uint64_t created; /* index that created the node of its key */
    uint64_t end_ns;
    uint32_t ttl_s;
    uint32_t at; /* in the heap */
    uint32_t n_bound;
    uint32_t key_len;
    struct buf bound;   /* read it with lease_next_bound */
    size_t removed;     /* of bound, bytes: what has gone already while the lease ends */
    struct lease *next; /* of the same bucket */
    char key[];
};

struct lease_table {
    struct lease **heap; /* the one that ends first, then by created, is on top */
    struct lease **buckets;
    uint32_t n, room; /* of the heap; there are as many buckets */
    uint64_t bytes;
    uint32_t by_ttl[32]; /* how many leases have a ttl whose highest bit is this one */
};

static inline struct span lease_key(const struct lease *l)
{
    return (struct span){l->key, l->key_len};
}

void lease_table_fini(struct lease_table *t);
/* NULL: none. */
struct lease *lease_table_find(const struct lease_table *t, struct span key);
/* There is none of that key. */
struct lease *lease_table_add(struct lease_table *t, struct span key, uint64_t created,
                              uint32_t ttl_s, uint64_t end_ns);
void lease_table_renew(struct lease_table *t, struct lease *l, uint64_t end_ns);
/* Frees L. */
void lease_table_remove(struct lease_table *t, struct lease *l);
/* The shortest ttl, rounded down to a power of two; 0 without leases. */
uint32_t lease_table_shortest_ttl_s(const struct lease_table *t);
/* The lease that ends first; NULL: there is none. */
static inline struct lease *lease_table_first(const struct lease_table *t)
{
    return t->n > 0 ? t->heap[0] : NULL;
}

/* Behind the others; there is none of that key. */
void lease_bind(struct lease_table *t, struct lease *l, const struct lease_bound *b);
/* False: KEY is not bound. */
bool lease_unbind(struct lease *l, struct span key);
/* Takes the next one off *REST, which begins as all of l->bound; false: none is left. Borrowed. */
bool lease_next_bound(struct span *rest, struct lease_bound *out);
