/* /new: its two writes, and what is answered when one of them fails. */
#include "rig.h"

#include "data/store/read.h"

#define PREFIX "http://a:1/v2/keys/_etcd/registry/"
#define DIGITS 32
#define WRONG  "size must be a number from 1 to 64\n"

static void setup(void)
{
    api_setup();
    api.client_url = SPAN("http://a:1");
}

TEST_DEFAULTS(.setup = setup, .teardown = api_teardown);

static struct api_reply ask(enum v2_method method, const char *target, const char *form)
{
    struct api_request rq = {.method = method,
                             .target = span_of(target),
                             .content_type = SPAN(FORM_TYPE),
                             .body = span_of(form)};
    return reply_to(&rq);
}

/* The node at PATH below the token that R names. */
static struct node_view look(const struct api_reply *r, const char *path)
{
    struct buf key = {0};
    const struct node *node = NULL;
    struct node_view view;
    size_t missing;
    buf_span(&key, span_from(buf_as_span(&r->body), strlen("http://a:1/v2/keys")));
    buf_span(&key, span_of(path));
    ck_assert_int_eq(read_find(store_pin(engine.store, 1), buf_as_span(&key), &node, &missing),
                     V2_OK);
    node_view(node, &view);
    store_unpin(engine.store, 1);
    buf_fini(&key);
    return view;
}

static const struct {
    enum v2_method method;
    const char *target, *form, *size; /* NULL: refused */
} rows[] = {
    {V2_M_GET, "/new", "", "3"},
    {V2_M_GET, "/new?size=1", "", "1"},
    {V2_M_PUT, "/new?size=64", "", "64"},
    {V2_M_POST, "/new?x=1&size=%35", "", "5"},
    {V2_M_POST, "/new", "size=7", "7"},
    {V2_M_PUT, "/new?size=2", "size=4", "4"},
    {V2_M_GET, "/new?size=", "", NULL},
    {V2_M_GET, "/new?size=0", "", NULL},
    {V2_M_GET, "/new?size=65", "", NULL},
    {V2_M_GET, "/new?size=-1", "", NULL},
    {V2_M_GET, "/new?size=three", "", NULL},
    {V2_M_GET, "/new?size=%zz", "", NULL},
    {V2_M_POST, "/new", "size=0", NULL},
};

TEST(sizes, .times = CP_COUNT(rows))
{
    struct api_reply r = ask(rows[_i].method, rows[_i].target, rows[_i].form);
    if (rows[_i].size == NULL) {
        ck_assert_int_eq(r.status, 400);
        same_text(rows[_i].target, buf_as_span(&r.body), WRONG);
    } else {
        ck_assert_int_eq(r.status, 200);
        ck_assert_int_eq(r.type, API_TYPE_TEXT);
        ck_assert(span_starts(buf_as_span(&r.body), SPAN(PREFIX)));
        ck_assert_uint_eq(r.body.len, strlen(PREFIX) + DIGITS);
        same_text(rows[_i].target, look(&r, "/_config/size").value, rows[_i].size);
        ck_assert(look(&r, "").dir && look(&r, "").expires_ns > 0);
        ck_assert(look(&r, "/_config").expires_ns == 0);
    }
    api_reply_fini(&r);
}

TEST(each_has_its_own)
{
    struct api_reply a = ask(V2_M_GET, "/new", ""), b = ask(V2_M_GET, "/new", "");
    ck_assert(!span_eq(buf_as_span(&a.body), buf_as_span(&b.body)));
    api_reply_fini(&a);
    api_reply_fini(&b);
}

TEST(no_room_in_the_mailbox)
{
    engine.full = true;
    struct api_reply r = ask(V2_M_GET, "/new", "");
    ck_assert_int_eq(r.status, 503);
    ck_assert(r.retry_after);
    api_reply_fini(&r);
}

/* The second write is never done then, and the request is answered as the first was. */
TEST(no_directory)
{
    engine.log_full = true;
    struct api_reply r = ask(V2_M_GET, "/new", "");
    ck_assert_int_eq(r.status, 500);
    same_text("reply", buf_as_span(&r.body),
              "{\"errorCode\":300,\"message\":\"Raft Internal Error\","
              "\"cause\":\"etcdserver: the log has no room\",\"index\":0}\n");
    ck_assert_uint_eq(store_index(engine.store), 0);
    api_reply_fini(&r);
}

TEST(no_size)
{
    struct api_request rq = {.method = V2_M_GET, .target = SPAN("/new")};
    struct api_result out;
    api_handle(&api, 0, &rq, &out);
    ck_assert_int_eq(out.outcome, API_PROPOSE);
    out.proposal->code = V2_RAFT_INTERNAL;
    buf_lit(&out.proposal->cause, "etcdserver: server stopped");
    api_write_reply(&out.proposal, &out.reply);
    ck_assert_int_eq(out.reply.status, 500);
    api_reply_fini(&out.reply);
}
