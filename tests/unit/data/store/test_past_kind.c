/* Which transactions are recorded as a move, whose undo must not delete the only copy. */
#include "data/store/history/past_kind.h"
#include "data/store/txn.h"
#include "test.h"

/* Each transaction has a treeIndex condition for SOURCE and for TARGET. Its last operation is on
 * /old, and the one before it writes /new/k. */
static const struct {
    const char *source, *target;
    enum op_verb last;
    unsigned n_ops;
    bool has_otherwise;
    enum past_kind kind;
} txns[] = {
    {"/old", "/new", OP_DELETE, 2, false, PAST_KIND_MOVE},
    {"/old", "/new", OP_DELETE, 2, true, PAST_KIND_WRITE},
    {"/old", "/new", OP_DELETE, 1, false, PAST_KIND_WRITE},
    {"/old", "/new", OP_PUT, 2, false, PAST_KIND_WRITE},
    {"/old", "/other", OP_DELETE, 2, false, PAST_KIND_WRITE},
    {"/old", "/", OP_DELETE, 2, false, PAST_KIND_WRITE},
    {"/other", "/new", OP_DELETE, 2, false, PAST_KIND_WRITE},
};

TEST(a_move_guards_both_names_and_deletes_its_source_last, .times = CP_COUNT(txns))
{
    struct txn_op ops[] = {{.op = {.verb = OP_PUT, .path = SPAN("/new/k")}},
                           {.op = {.verb = txns[_i].last, .path = SPAN("/old")}}};
    const struct txn t = {
        .n_conditions = 2,
        .condition = {{.key = span_of(txns[_i].source), .asks = TXN_TREE},
                      {.key = span_of(txns[_i].target), .asks = TXN_TREE}},
        .then = {txns[_i].n_ops, ops + CP_COUNT(ops) - txns[_i].n_ops},
        .has_otherwise = txns[_i].has_otherwise,
    };

    ck_assert_int_eq(past_kind_of_txn(&t), txns[_i].kind);
}
