/* The JSON of a transaction, or one as it stands in the log: what can be read can be written to the
 * log, comes back as the same transaction, and can be applied. */
#include "api/keys/txn_body.h"
#include "data/codec/txn.h"
#include "fuzz.h"
#include "sample_member.h"

#include <stdlib.h>

static void check_same_list(const struct txn_list *a, const struct txn_list *b)
{
    CP_ASSERT(a->n == b->n);
    for (unsigned i = 0; i < a->n; i++) {
        const struct store_op *x = &a->op[i].op, *y = &b->op[i].op;
        CP_ASSERT(x->verb == y->verb && x->exist == y->exist && x->flags == y->flags);
        CP_ASSERT(x->ttl_s == y->ttl_s && span_eq(x->path, y->path));
        CP_ASSERT(span_eq(x->value, y->value) && span_eq(a->op[i].lease, b->op[i].lease));
    }
}

static void check_same(const struct txn *a, const struct txn *b)
{
    CP_ASSERT(a->n_conditions == b->n_conditions && a->has_otherwise == b->has_otherwise);
    CP_ASSERT(a->is_rollback == b->is_rollback && span_eq(a->message, b->message));
    for (unsigned i = 0; i < a->n_conditions; i++) {
        const struct txn_condition *x = &a->condition[i], *y = &b->condition[i];
        CP_ASSERT(x->asks == y->asks && x->exists == y->exists && span_eq(x->key, y->key));
        CP_ASSERT(x->created == y->created && x->modified == y->modified);
        CP_ASSERT(x->tree == y->tree && x->digest == y->digest && span_eq(x->value, y->value));
    }
    check_same_list(&a->then, &b->then);
    check_same_list(&a->otherwise, &b->otherwise);
}

/* VARIANT chooses the key that is rolled back, and the level if T does not need the newest. */
static void check_again(const struct txn *t, size_t variant)
{
    static struct txn got;
    struct buf once = {0}, twice = {0};

    enum command_kind kind = txn_pack(&once, t);
    CP_ASSERT(txn_unpack(kind, buf_as_span(&once), &got));
    txn_pack(&twice, &got);
    CP_ASSERT(span_eq(buf_as_span(&once), buf_as_span(&twice)));
    check_same(t, &got);
    bool has_facts = txn_needs_level_6(kind, buf_as_span(&once)) || variant % 4 < 2;
    sample_member_try((struct command){
        .kind = kind, .format = has_facts ? 6 : 5, .request = variant, .txn = buf_as_span(&once)});
    txn_fini(&got);
    buf_fini(&once);
    buf_fini(&twice);
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t n)
{
    static struct txn_body body;
    static struct txn packed;
    /* of its own length: what reads too far is seen */
    char *text = malloc(n > 0 ? n : 1);

    if (n > 0)
        memcpy(text, bytes, n);
    if (txn_body_read(span_make(text, n), &body) == V2_OK)
        check_again(&body.txn, n);
    else
        CP_ASSERT(body.cause.len > 0);
    txn_body_fini(&body);
    if (txn_unpack(COMMAND_TXN, span_make(text, n), &packed) ||
        txn_unpack(COMMAND_LARGE_TXN, span_make(text, n), &packed)) {
        check_again(&packed, n);
        txn_fini(&packed);
    }
    free(text);
    return 0;
}
