/* leases: keys that stay only while a client renews them, and the keys that go with them. A lease
 * is a record of the lease table and a node, its key, whose created index is the lease's number. A
 * lease whose node is gone or was replaced is lost: nobody can renew it, and its bound keys go when
 * it is ended or its time is over. For the writer. */
#pragma once

#include "data/store/store.h"

enum lease_verb {
    LEASE_CREATE = 1,
    LEASE_RENEW = 2,
    LEASE_END = 3,
};

struct lease_op {
    enum lease_verb verb;
    uint32_t ttl_s;    /* CREATE */
    uint64_t created;  /* RENEW, END: which one */
    struct span key;   /* borrowed, as the path of a store_op */
    struct span value; /* CREATE; borrowed */
};

struct lease;

/* When a lease ends that is created or renewed now. An eighth more than TTL_S: the cluster's time
 * may run a tenth too fast, and no lease may end early. */
uint64_t lease_end_ns(uint32_t ttl_s, uint64_t clock_ns);

/* Whether OP can be done: V2_OK, or the refusal with its cause in OUT. Changes nothing.
 * *ENDS: the lease that has to be ended with store_end_lease before anything else, also after a
 * refusal; NULL: none. */
enum v2_code store_judge_lease(struct store *s, const struct lease_op *op, struct lease **ends,
                               struct store_result *out);
/* Do what was judged to be possible. NOW_NS is the cluster's time, CLOCK_NS the lease clock's. */
void store_create_lease(struct store *s, const struct lease_op *op, int64_t now_ns,
                        uint64_t clock_ns, struct store_result *out);
void store_renew_lease(struct store *s, const struct lease_op *op, uint64_t clock_ns,
                       struct store_result *out);
/* Removes the next key of a lease that ends, its own last. False: none is left, and L is freed. All
 * of it belongs into one log entry. */
bool store_end_lease(struct store *s, struct lease *l, enum v2_action action,
                     struct store_result *out);

bool store_has_lost(const struct store *s, const struct lease *l);
/* Whether R, which has replaced or removed a node, may have lost a lease that has bound keys. */
bool store_may_have_lost(const struct store *s, const struct store_result *r);

/* The lease that is due first at CLOCK_NS; NULL: none is. */
struct lease *store_due_lease(const struct store *s, uint64_t clock_ns);
/* When the first lease or trial ends on the lease clock; UINT64_MAX: there is none. */
uint64_t store_next_lease_end(const struct store *s);

/* Whether the N keys of KEYS can be bound to the lease of KEY; they may be bound already. V2_OK, or
 * KEY_NOT_FOUND, NOT_A_LEASE or TOO_MANY_KEYS with the cause in OUT. Drops bound keys that are
 * gone.
 */
enum v2_code store_judge_binding(struct store *s, struct span key, const struct span *keys,
                                 unsigned n, struct store_result *out);
/* Binds the node that R has made. */
void store_bind(struct store *s, struct span key, const struct store_result *r);

/* Sets NODE_TIED from the leases, in a store that was just loaded and has no readers yet. */
void store_mark_leased(struct store *s);
