/* Transactions as bytes. */
#include "base/mem.h"
#include "data/codec/txn.h"
#include "rig.h"

static void fill(struct txn *t)
{
    t->n_conditions = 2;
    t->condition[0] =
        (struct txn_condition){.key = S("/a"), .asks = TXN_VALUE | TXN_CREATED, .value = S("\0x")};
    t->condition[0].created = UINT64_MAX;
    t->condition[1] = (struct txn_condition){
        .key = S("/"), .asks = TXN_EXISTS | TXN_MODIFIED, .exists = true, .modified = 7};
    *txn_list_add(&t->then) = (struct txn_op){.op = {.verb = OP_PUT,
                                                     .exist = OP_EXIST_NO,
                                                     .flags = OP_HAS_TTL,
                                                     .ttl_s = 5,
                                                     .path = S("/b"),
                                                     .value = S("v")},
                                              .lease = S("/l")};
    *txn_list_add(&t->then) = (struct txn_op){.op = {.verb = OP_GET, .path = S("/a")}};
    *txn_list_add(&t->otherwise) =
        (struct txn_op){.op = {.verb = OP_DELETE, .flags = OP_RECURSIVE, .path = S("/c")}};
    t->has_otherwise = true;
}

static bool unpack_copy(enum command_kind kind, struct span packed, struct txn *out)
{
    char *copy = mem_dup(packed.ptr, packed.len);
    bool good = txn_unpack(kind, span_make(copy, packed.len), out);
    struct buf again = {0};
    if (good) {
        txn_pack(&again, out);
        txn_fini(out);
        ck_assert_span_eq(buf_as_span(&again), packed, "packed again");
    }
    buf_fini(&again);
    mem_free(copy);
    return good;
}

TEST(same_again)
{
    struct txn *t = mem_zalloc(sizeof *t), *got = mem_alloc(sizeof *got);
    struct buf packed = {0};
    fill(t);
    txn_pack(&packed, t);
    ck_assert(txn_unpack(COMMAND_TXN, buf_as_span(&packed), got));
    ck_assert_span_eq(got->condition[0].value, t->condition[0].value, "value");
    ck_assert_uint_eq(got->condition[1].modified, 7);
    ck_assert_span_eq(got->then.op[0].lease, t->then.op[0].lease, "lease");
    ck_assert_uint_eq(got->then.op[0].op.ttl_s, 5);
    ck_assert_int_eq(got->then.op[1].op.verb, OP_GET);
    ck_assert(got->has_otherwise && got->otherwise.op[0].op.flags == OP_RECURSIVE);
    buf_fini(&packed);
    txn_fini(t);
    mem_free(t);
    txn_fini(got);
    mem_free(got);
}

/* Whatever can be read is written to the same bytes. */
TEST(damaged, .times = 3)
{
    struct txn *t = mem_zalloc(sizeof *t);
    struct buf packed = {0};
    fill(t);
    if (_i == 1)
        t->condition[0].asks |= TXN_TREE;
    if (_i == 2) {
        t->is_rollback = true;
        t->condition[0] = (struct txn_condition){
            .key = SPAN("/a"), .asks = TXN_TREE | TXN_DIGEST | TXN_PERMANENT, .digest = 9};
    }
    enum command_kind kind = txn_pack(&packed, t);
    ck_assert_int_eq(kind, _i > 0 ? COMMAND_LARGE_TXN : COMMAND_TXN);
    ck_assert(txn_is_good(kind, buf_as_span(&packed)));
    ck_assert_int_eq(txn_needs_level_6(kind, buf_as_span(&packed)), _i == 2);
    txn_fini(t);
    for (size_t n = 0; n < packed.len; n++)
        ck_assert(!unpack_copy(kind, span_make(packed.ptr, n), t));
    for (size_t bit = 0; bit < 8 * packed.len; bit++) {
        packed.ptr[bit / 8] = (char)(packed.ptr[bit / 8] ^ 1 << bit % 8);
        (void)unpack_copy(kind, buf_as_span(&packed), t);
        packed.ptr[bit / 8] = (char)(packed.ptr[bit / 8] ^ 1 << bit % 8);
    }
    buf_fini(&packed);
    txn_fini(t);
    mem_free(t);
}

/* Applying would fail in the middle. */
TEST(keys_in_each_other)
{
    struct txn *t = mem_zalloc(sizeof *t);
    struct buf packed = {0};
    fill(t);
    t->then.op[1].op.path = SPAN("/b/c");
    txn_pack(&packed, t);
    ck_assert(!txn_is_good(COMMAND_TXN, buf_as_span(&packed)));
    buf_fini(&packed);
    txn_fini(t);
    mem_free(t);
}

static enum command_kind kind_after_round_trip(const struct txn *t)
{
    struct buf packed = {0};
    struct txn got;
    enum command_kind kind = txn_pack(&packed, t);
    ck_assert(unpack_copy(kind, buf_as_span(&packed), &got));
    buf_fini(&packed);
    return kind;
}

TEST(large_only_if_the_small_form_cannot_hold_it)
{
    struct txn t = {0};
    unsigned at;
    txn_list_add(&t.then)->op = (struct store_op){.verb = OP_DELETE, .path = S("/a")};
    txn_list_add(&t.then)->op = (struct store_op){.verb = OP_PUT, .path = S("/a/b")};
    ck_assert(txn_keys_apart(&t.then, &at));
    ck_assert_int_eq(kind_after_round_trip(&t), COMMAND_LARGE_TXN);
    txn_fini(&t);

    for (unsigned n = 1; n <= TXN_OPS_MAX; n++) {
        txn_list_add(&t.then)->op = (struct store_op){.verb = OP_GET, .path = S("/a")};
        if (n == 128)
            ck_assert_int_eq(kind_after_round_trip(&t), COMMAND_TXN);
        if (n == 129 || n == TXN_OPS_MAX)
            ck_assert_int_eq(kind_after_round_trip(&t), COMMAND_LARGE_TXN);
    }
    txn_fini(&t);
}

TEST(the_large_form_may_hold_a_small_transaction)
{
    /* No condition, one operation in `then`: a get of /a. */
    struct span large = SPAN("\0\1\0\0\0\0"
                             "\0\0\0\0\0\0\0\0\0\0\0\0"
                             "\2\0\0\0\0\0\0\0\0\0\0\0/a");
    char *bytes = mem_dup(large.ptr, large.len);
    struct txn got;
    bytes[6] = OP_GET;
    ck_assert(txn_unpack(COMMAND_LARGE_TXN, span_make(bytes, large.len), &got));
    ck_assert_uint_eq(got.then.n, 1);
    ck_assert_span_eq(got.then.op[0].op.path, SPAN("/a"), "path");
    txn_fini(&got);
    mem_free(bytes);
}
