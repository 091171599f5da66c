/* Which writes between the plan of a rollback and its transaction make the condition fail. */
#include "data/store/store_priv.h"
#include "data/store/txn_digest.h"
#include "rig.h"

enum step { SET, SET_TTL, DIR_TTL, UPDATE_DIR_TTL, DELETE };

static void take(struct store *s, enum step step, const char *path)
{
    static const struct store_op ops[] = {
        [SET] = {.verb = OP_PUT},
        [SET_TTL] = {.verb = OP_PUT, .flags = OP_HAS_TTL, .ttl_s = 60},
        [DIR_TTL] = {.verb = OP_PUT, .flags = OP_DIR | OP_HAS_TTL, .ttl_s = 60},
        [UPDATE_DIR_TTL] = {.verb = OP_PUT,
                            .exist = OP_EXIST_YES,
                            .flags = OP_DIR | OP_HAS_TTL,
                            .ttl_s = 60},
        [DELETE] = {.verb = OP_DELETE, .flags = OP_RECURSIVE},
    };
    struct store_op op = ops[step];
    op.path = span_of(path);
    ck_assert_int_eq(run(s, op, NULL), V2_OK);
}

/* The plan writes /app/conf/port and /app/gone/k, and deletes /app/new. */
static const struct {
    const char *path;
    enum step step;
    enum { FAILS_NEVER, FAILS_WITH_PERMANENT, FAILS_ALWAYS } fails;
} writes[] = {
    {"/app/conf/beat", SET_TTL, FAILS_NEVER},
    {"/app/conf/beat", DELETE, FAILS_NEVER},
    {"/app/lock", SET_TTL, FAILS_NEVER},
    {"/app/service/sub/load", SET, FAILS_NEVER},
    {"/app/service", DELETE, FAILS_NEVER},
    {"/other", SET, FAILS_NEVER},
    {"/app/conf/beat", SET, FAILS_WITH_PERMANENT},
    {"/app/unchanged/k", SET, FAILS_WITH_PERMANENT},
    {"/app/unchanged/k", SET_TTL, FAILS_WITH_PERMANENT},
    {"/app/unchanged/k", DELETE, FAILS_WITH_PERMANENT},
    {"/app/unchanged", UPDATE_DIR_TTL, FAILS_WITH_PERMANENT},
    {"/app/more", SET, FAILS_WITH_PERMANENT},
    {"/app/conf/port", SET, FAILS_ALWAYS},
    {"/app/conf/port", DELETE, FAILS_ALWAYS},
    {"/app/conf", UPDATE_DIR_TTL, FAILS_ALWAYS},
    {"/app/gone", DIR_TTL, FAILS_ALWAYS},
    {"/app/gone/k", SET_TTL, FAILS_ALWAYS},
    {"/app/new/lock", SET_TTL, FAILS_ALWAYS},
};

TEST(a_digest_covers_what_is_changed_or_judged, .times = 2 * CP_COUNT(writes))
{
    struct store *s = store_new();
    take(s, SET, "/app/conf/port");
    take(s, SET_TTL, "/app/conf/beat");
    take(s, SET, "/app/new/k");
    take(s, DIR_TTL, "/app/service");
    take(s, SET, "/app/service/sub/load");
    take(s, SET, "/app/unchanged/k");

    bool covers_permanent = _i % 2 == 1;
    struct txn t = {.n_conditions = 1};
    txn_list_add(&t.then)->op = (struct store_op){.verb = OP_PUT, .path = SPAN("/app/conf/port")};
    txn_list_add(&t.then)->op = (struct store_op){.verb = OP_PUT, .path = SPAN("/app/gone/k")};
    txn_list_add(&t.then)->op =
        (struct store_op){.verb = OP_DELETE, .flags = OP_RECURSIVE, .path = SPAN("/app/new")};
    t.condition[0] = (struct txn_condition){.key = SPAN("/app"),
                                            .asks = TXN_TREE | TXN_DIGEST |
                                                    (covers_permanent ? TXN_PERMANENT : 0U),
                                            .tree = store_index(s)};
    t.condition[0].digest = txn_digest(s->draft.root, &t, &t.condition[0]);

    take(s, writes[_i / 2].step, writes[_i / 2].path);
    bool fails = writes[_i / 2].fails >= (covers_permanent ? FAILS_WITH_PERMANENT : FAILS_ALWAYS);
    const struct txn_list *list;
    struct store_result result;
    ck_assert_int_eq(store_judge_txn(s, &t, &list, &result), fails ? V2_TEST_FAILED : V2_OK);
    txn_fini(&t);
    store_free(s);
}
