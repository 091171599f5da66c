#include "data/store/history/past_kind.h"

#include "data/store/path.h"
#include "data/store/txn.h"

enum past_kind past_kind_of_txn(const struct txn *t)
{
    if (t->is_rollback)
        return PAST_KIND_ROLLBACK;
    if (t->has_otherwise || t->then.n < 2 || t->then.op[t->then.n - 1].op.verb != OP_DELETE)
        return PAST_KIND_WRITE;
    struct span source = t->then.op[t->then.n - 1].op.path;
    const struct store_op *write = &t->then.op[t->then.n - 2].op;
    bool has_source = false, has_target = false;
    for (const struct txn_condition *c = t->condition; c < t->condition + t->n_conditions; c++) {
        if ((c->asks & TXN_TREE) == 0)
            continue;
        has_source = has_source || span_eq(c->key, source);
        has_target =
            has_target || (path_within(write->path, c->key) && !path_within(source, c->key));
    }
    return has_source && has_target ? PAST_KIND_MOVE : PAST_KIND_WRITE;
}

enum past_kind past_kind_of_change(unsigned recorded, struct span message)
{
    if (recorded != PAST_KIND_UNRECORDED)
        return (enum past_kind)recorded;
    if (span_starts(message, SPAN("mv /")))
        return PAST_KIND_MOVE;
    return span_eq(span_cut(&message, ':'), SPAN(TXN_ROLLBACK_WORD)) ? PAST_KIND_ROLLBACK
                                                                     : PAST_KIND_WRITE;
}

const char *past_kind_name(enum past_kind kind)
{
    static const char *const names[PAST_KINDS] = {
        [PAST_KIND_WRITE] = "write", [PAST_KIND_ROLLBACK] = "rollback", [PAST_KIND_MOVE] = "move"};
    return names[kind];
}
