/* The reason that a response gives for a failure. */
#include "client/servers/reply.h"
#include "test.h"

static const struct {
    const char *body, *reason;
} rows[] = {
    {"{\"errorCode\":300,\"message\":\"Raft Internal Error\",\"cause\":\"timed out\"}",
     "timed out"},
    {"{\"message\":\"Internal Server Error\"}", "Internal Server Error"},
    {"no JSON", ""},
};

TEST(reason, .times = CP_COUNT(rows))
{
    struct http_reply reply = {0};
    struct buf text = {0};

    buf_printf(&reply.body, "%s", rows[_i].body);
    reply_reason(&reply, &text);
    ck_assert_str_eq(buf_cstr(&text), rows[_i].reason);
    buf_fini(&text);
    http_reply_fini(&reply);
}
