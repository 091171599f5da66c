/* rollback_steps: what a rollback in steps remembers from one step to the next. Planning takes time
 * for the whole rollback, so to plan each step anew would take quadratic time. The operations are
 * copies, and need no pin. They are used only if the history shows that the last step has changed
 * the key since, and nothing else but rewrites of values with a ttl. One owner at a time. */
#pragma once

#include "data/store/history/past.h"
#include "data/store/op.h"

#define ROLLBACK_STEPS_BYTES_MAX ((size_t)32 << 20)

/* Borrows from the steps that it was read from. */
struct rollback_op {
    struct store_op op;
    uint64_t replaced_bytes; /* of the value that is in its place */
    uint64_t kept_bytes;     /* its size in the history */
};

/* Limits the memory that applying one step needs. Most of that is JSON, which the store does not
 * know, so the caller supplies the estimate. Without one there is no limit. */
struct rollback_memory {
    uint64_t (*bytes_of)(const struct node *root, const struct store_op *op);
    uint64_t step_bytes_max;
};

struct rollback_steps {
    struct buf key;
    uint64_t to;
    struct rollback_memory memory; /* the owner may set it before the first plan */
    /* The operations in their order, up to the first one that could not be kept. */
    struct buf ops;
    size_t bytes_max;
    bool is_cut;
    /* The last step: the index at which it was planned, and its place in `ops`. */
    uint64_t planned_at;
    size_t first_byte;
    unsigned n_ops;
    uint64_t written, deleted, left_alone,
        kept_bytes; /* as in struct rollback, from that step on */
};

/* For the rollback of KEY to the index TO. */
struct rollback_steps *rollback_steps_new(struct span key, uint64_t to, size_t bytes_max);
/* NULL is fine. */
void rollback_steps_free(struct rollback_steps *s);

void rollback_steps_add(struct rollback_steps *s, const struct rollback_op *op);
/* Reads the operation at *BYTE, and moves on. Returns false at the end. */
bool rollback_steps_read(const struct rollback_steps *s, size_t *byte, struct rollback_op *out);
/* Drops the last step, if it is the only change of the key that V has in addition, apart from such
 * rewrites. Otherwise it returns false, and S is of no more use. The history of V must reach back
 * to S->to. */
bool rollback_steps_pass(struct rollback_steps *s, const struct version *v);
