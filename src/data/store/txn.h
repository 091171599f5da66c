/* txn: several operations at once, if conditions hold. A key that a list writes neither is nor
 * contains another key of that list. So no operation can make a later one impossible, all are
 * judged before the first change, and nothing ever has to be undone.
 *
 * Two overlaps are allowed. One lets a value become a directory and the reverse: a delete, and
 * later in the list set or create at or below its key. These cannot fail if the delete does not.
 * The other is several appends to one queue, because each of them gets its own name. */
#pragma once

#include "base/buf.h"
#include "base/proto/limits.h"
#include "data/store/store.h"

/* Operations of each of the two lists. */
#define TXN_OPS_MAX           4096
#define TXN_MESSAGE_BYTES_MAX 1024
#define TXN_ROLLBACK_WORD     "rollback" /* begins the message of each rollback */
#define TXN_TOO_LARGE         "the values that it reads and replaces exceed %d bytes; split it"

enum txn_asks {
    TXN_EXISTS = 1u << 0,
    TXN_VALUE = 1u << 1,
    TXN_CREATED = 1u << 2,
    TXN_MODIFIED = 1u << 3,
    TXN_TREE = 1u << 4,
    /* From feature level 6 on, with TXN_TREE: the condition also holds if its txn_digest is
     * equal. TXN_PERMANENT makes that digest cover more. */
    TXN_DIGEST = 1u << 5,
    TXN_PERMANENT = 1u << 6,
};

/* All that is asked for must be equal. */
struct txn_condition {
    struct span key;
    unsigned asks; /* enum txn_asks */
    bool exists;
    struct span value;
    uint64_t created, modified;
    uint64_t tree; /* as node_tree_index; 0 matches a missing key */
    uint64_t digest;
};

struct txn_op {
    struct store_op op; /* without conditions of its own */
    struct span lease;  /* the key of the lease that the new node is bound to; empty: none */
    /* Set by txn_keys_apart: */
    bool after_delete;      /* the first allowed overlap */
    bool repeats_lease;     /* an earlier operation names the same lease */
    unsigned next_of_lease; /* the position of the next one that does, or 0 */
};

struct txn_list {
    unsigned n;
    struct txn_op *op;
};

/* Starts zeroed. Spans are borrowed. */
struct txn {
    unsigned n_conditions;
    struct txn_condition condition[LIMIT_TXN_CONDITIONS];
    struct txn_list then, otherwise;
    bool has_otherwise;  /* else a condition that fails is an error */
    struct span message; /* UTF-8, for kept history; needs feature level 5 unless empty */
    bool is_rollback;    /* for kept history; needs feature level 6 */
};

/* The word that the server puts before the message of a rollback does not count. */
static inline size_t txn_message_bytes_max(bool is_rollback)
{
    return TXN_MESSAGE_BYTES_MAX + (is_rollback ? SPAN(TXN_ROLLBACK_WORD ": ").len : 0);
}

/* Frees the lists and leaves T empty. */
void txn_fini(struct txn *t);
/* Appends a zeroed operation, which may move at the next call. L has fewer than TXN_OPS_MAX. */
struct txn_op *txn_list_add(struct txn_list *l);

/* Checks that the keys of L overlap only as allowed, and marks those that do. If not, *AT is an
 * operation that writes a key which is or contains another. Call it when the list is complete. */
bool txn_keys_apart(struct txn_list *l, unsigned *at);

/* Whether the conditions of T hold in the version V. If not, CAUSE says why. */
bool txn_conditions_hold(const struct txn *t, const struct version *v, struct buf *cause);
/* Tests the conditions, and then whether each operation of *LIST, the one that they choose, can be
 * done. V2_OK, or the refusal with its cause in OUT. Changes nothing. */
enum v2_code store_judge_txn(struct store *s, const struct txn *t, const struct txn_list **list,
                             struct store_result *out);
/* Does the next operation of a list that was judged so. */
void store_apply_txn_op(struct store *s, const struct txn_op *op, int64_t now_ns,
                        struct store_result *out);
