/* The JSON of POST /v2/txn: what it means, and each way to be refused. */
#include "rig.h"

#include "api/keys/txn_body.h"

#define WINDOW_RULE "\"window\" takes a whole number of seconds from 1 to 3153600000, in place of \"ttl\""

static const struct {
    const char *body;
    enum v2_code code;
    const char *cause;
} refusals[] = {
    {"", V2_INVALID_FORM, "unexpected end of JSON input"},
    {"{\"if\":[}", V2_INVALID_FORM, "invalid character '}' looking for beginning of value"},
    {"{} {}", V2_INVALID_FORM, "invalid character '{' after top-level value"},
    {"{\"then\":\"\xff\"}", V2_INVALID_FORM, "the body is not UTF-8"},
    {"{\"if\":[{\"key\":\"/a\",\"value64\":\"eA\"}]}", V2_INVALID_FIELD,
     "if[0]: \"value64\" must be base64 with padding"},
    {"{\"if\":[{\"key\":\"/a\",\"value64\":\"\",\"value\":\"\"}]}", V2_INVALID_FIELD,
     "if[0]: give \"value\" or \"value64\", not both"},
    {"[]", V2_INVALID_FIELD, "must be an object with \"if\", \"then\" and \"else\""},
    {"{\"iff\":[]}", V2_INVALID_FIELD, "unknown field \"iff\""},
    {"{\"then\":[],\"then\":[]}", V2_INVALID_FIELD, "\"then\" stands there twice"},
    {"{\"then\":{}}", V2_INVALID_FIELD, "\"then\" must be an array, not object"},
    {"{\"then\":[1]}", V2_INVALID_FIELD, "then[0]: must be an object"},
    {"{\"then\":[{\"action\":\"sett\",\"key\":\"/a\"}]}", V2_INVALID_FIELD,
     "then[0]: unknown action \"sett\""},
    {"{\"then\":[{\"key\":\"/a\"}]}", V2_INVALID_FIELD, "then[0]: \"action\" is missing"},
    {"{\"then\":[{\"action\":\"get\"}]}", V2_INVALID_FIELD, "then[0]: \"key\" is missing"},
    {"{\"then\":[{\"action\":\"get\",\"key\":\"/a\"},{\"action\":\"get\",\"key\":\"a\"}]}",
     V2_INVALID_FIELD, "then[1]: not a key, such as \"/a/b\": \"a\""},
    {"{\"if\":[{\"key\":\"/a/\",\"exists\":true}]}", V2_INVALID_FIELD,
     "if[0]: not a key, such as \"/a/b\": \"/a/\""},
    {"{\"if\":[{\"key\":\"/a/../b\",\"exists\":true}]}", V2_INVALID_FIELD,
     "if[0]: not a key, such as \"/a/b\": \"/a/../b\""},
    {"{\"if\":[{\"key\":\"/a\"}]}", V2_INVALID_FIELD,
     "if[0]: says nothing of the key: give value, createdIndex, modifiedIndex, treeIndex or "
     "exists"},
    {"{\"if\":[{\"key\":\"/a\",\"ttl\":1}]}", V2_INVALID_FIELD, "if[0]: unknown field \"ttl\""},
    {"{\"if\":[{\"key\":\"/a\",\"createdIndex\":\"8\"}]}", V2_INVALID_FIELD,
     "if[0]: \"createdIndex\" must be a number, not string"},
    {"{\"if\":[{\"key\":\"/a\",\"createdIndex\":-8}]}", V2_INVALID_FIELD,
     "if[0]: \"createdIndex\" must be a whole number of 64 bits, not negative"},
    {"{\"if\":[{\"key\":\"/a\",\"exists\":null}]}", V2_INVALID_FIELD,
     "if[0]: \"exists\" must be a bool, not null"},
    {"{\"else\":[{\"action\":\"set\",\"key\":\"/a\",\"value\":\"1\",\"value\":\"2\"}]}",
     V2_INVALID_FIELD, "else[0]: \"value\" stands there twice"},
    {"{\"then\":[{\"action\":\"get\",\"key\":\"/a\",\"dir\":true}]}", V2_INVALID_FIELD,
     "then[0]: \"dir\" cannot be used with \"get\""},
    {"{\"then\":[{\"action\":\"update\",\"key\":\"/a\",\"lease\":\"/l\"}]}", V2_INVALID_FIELD,
     "then[0]: \"lease\" cannot be used with \"update\""},
    {"{\"then\":[{\"action\":\"set\",\"key\":\"/a\",\"dir\":true,\"value\":\"\",\"mode\":\"700\"}]"
     "}",
     V2_INVALID_FIELD, "then[0]: \"mode\" can only be written with a value"},
    {"{\"then\":[{\"action\":\"incr\",\"key\":\"/a\",\"value\":\"1\",\"window\":0}]}",
     V2_INVALID_FIELD, "then[0]: " WINDOW_RULE},
    {"{\"then\":[{\"action\":\"incr\",\"key\":\"/a\",\"value\":\"1\",\"window\":1,\"ttl\":1}]}",
     V2_INVALID_FIELD, "then[0]: " WINDOW_RULE},
    {"{\"then\":[{\"action\":\"set\",\"key\":\"/a/b\"},{\"action\":\"delete\",\"key\":\"/a\"}]}",
     V2_INVALID_FIELD, "then[1]: its key is, or contains, another key of the list"},
    {"{\"then\":[{\"action\":\"set\",\"key\":\"/l\",\"lease\":\"/l\"}]}", V2_INVALID_FIELD,
     "then[0]: its key is, or contains, another key of the list"},
};

TEST(refused, .times = CP_COUNT(refusals))
{
    struct txn_body b;
    ck_assert_int_eq(txn_body_read(span_of(refusals[_i].body), &b), refusals[_i].code);
    same_text(refusals[_i].body, buf_as_span(&b.cause), refusals[_i].cause);
    txn_body_fini(&b);
}

TEST(read)
{
    struct txn_body b;
    const struct txn *t = &b.txn;
    ck_assert_int_eq(
        txn_body_read(SPAN("{\"if\":[{\"key\":\"/\\u0061\",\"value\":\"x\",\"createdIndex\":3},"
                           "{\"key\":\"/b\",\"exists\":false,\"modifiedIndex\":4}],"
                           "\"then\":[{\"action\":\"create\",\"key\":\"/c\",\"value\":\"\\n\","
                           "\"ttl\":5,\"lease\":\"/l\"},{\"action\":\"get\",\"key\":\"/a\"}],"
                           "\"else\":[{\"action\":\"delete\",\"key\":\"/d\",\"recursive\":true}]}"),
                      &b),
        V2_OK);
    ck_assert_uint_eq(t->n_conditions, 2);
    same_text("key", t->condition[0].key, "/a");
    same_text("value", t->condition[0].value, "x");
    ck_assert_uint_eq(t->condition[0].asks, TXN_VALUE | TXN_CREATED);
    ck_assert_uint_eq(t->condition[0].created, 3);
    ck_assert_uint_eq(t->condition[1].asks, TXN_EXISTS | TXN_MODIFIED);
    ck_assert(!t->condition[1].exists && t->condition[1].modified == 4);
    ck_assert(t->then.n == 2 && t->otherwise.n == 1 && t->has_otherwise);
    const struct store_op *op = &t->then.op[0].op;
    ck_assert(op->verb == OP_PUT && op->exist == OP_EXIST_NO && op->flags == OP_HAS_TTL);
    ck_assert_uint_eq(op->ttl_s, 5);
    same_text("value", op->value, "\n");
    same_text("lease", t->then.op[0].lease, "/l");
    ck_assert_int_eq(t->then.op[1].op.verb, OP_GET);
    ck_assert_int_eq(t->otherwise.op[0].op.verb, OP_DELETE);
    ck_assert_uint_eq(t->otherwise.op[0].op.flags, OP_RECURSIVE);
    txn_body_fini(&b);
}

TEST(a_window_is_a_ttl_that_does_not_move)
{
    struct txn_body b;
    ck_assert_int_eq(txn_body_read(SPAN("{\"then\":[{\"action\":\"incr\",\"key\":\"/a\","
                                        "\"value\":\"1\",\"window\":1}]}"),
                                   &b),
                     V2_OK);
    ck_assert_uint_eq(b.txn.then.op[0].op.flags, OP_HAS_TTL | OP_WINDOW);
    txn_body_fini(&b);
}

/* N items of the list NAME, each ITEM with a number in its key. */
static enum v2_code read_many(const char *name, const char *item, unsigned n)
{
    struct txn_body b;
    struct buf text = {0};
    buf_printf(&text, "{\"%s\":[", name);
    for (unsigned i = 0; i < n; i++) {
        buf_span(&text, i > 0 ? SPAN(",") : SPAN(""));
        buf_printf(&text, "{\"key\":\"/k%u\",%s}", i, item);
    }
    buf_lit(&text, "]}");
    enum v2_code code = txn_body_read(buf_as_span(&text), &b);
    txn_body_fini(&b);
    buf_fini(&text);
    return code;
}

TEST(limits)
{
    const char *op = "\"action\":\"set\"", *condition = "\"exists\":true";
    ck_assert_int_eq(read_many("then", op, TXN_OPS_MAX), V2_OK);
    ck_assert_int_eq(read_many("else", op, TXN_OPS_MAX + 1), V2_INVALID_FIELD);
    ck_assert_int_eq(read_many("if", condition, LIMIT_TXN_CONDITIONS), V2_OK);
    ck_assert_int_eq(read_many("if", condition, LIMIT_TXN_CONDITIONS + 1), V2_INVALID_FIELD);
}
