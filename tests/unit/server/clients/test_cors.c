/* Cross-origin headers: who gets them, and in which answers. */
#include "client.h"
#include "server/clients/cors.h"
#include "test.h"

#include <unistd.h>

#define HOST   "Host: x\r\n"
#define LISTED "http://a.example:80"

static const struct {
    const char *allowed, *origin, *value;
} rules[] = {
    {NULL, LISTED, NULL},
    {"", LISTED, NULL},
    {"", "", NULL},
    {"*", LISTED, "*"},
    {"*", NULL, "*"},
    {"http://b, *", NULL, "*"},
    {LISTED, LISTED, LISTED},
    {LISTED, NULL, NULL},
    {LISTED, "", NULL},
    {LISTED ",", "", NULL},
    {LISTED, "http://a.example", NULL},
    {LISTED, LISTED "0", NULL},
    {LISTED, "HTTP://a.example:80", NULL},
    {"https://b," LISTED " , c", LISTED, LISTED},
    {"https://b," LISTED " , c", "c", "c"},
    {"https://b," LISTED " , c", "https://b", "https://b"},
    {"https://b," LISTED " , c", "*", NULL},
};

TEST(rule, .times = CP_COUNT(rules))
{
    const char *origin = rules[_i].origin, *want = rules[_i].value;
    struct span got =
        cors_allow_origin(rules[_i].allowed, origin != NULL ? span_of(origin) : (struct span){0});
    ck_assert_int_eq(got.ptr != NULL, want != NULL);
    ck_assert(want == NULL || span_eq(got, span_of(want)));
}

static const struct {
    const char *allowed, *origin, *host;
    bool foreign;
} pages[] = {
    {NULL, "", "h:2379", false}, /* no browser */
    {NULL, "http://h:2379", "h:2379", false},
    {"", "https://H:2379", "h:2379", false},
    {"", "http://h", "h:2379", true},
    {"", "http://h:2379.evil", "h:2379", true},
    {"", "http://evil", "h:2379", true},
    {"", "null", "null", true}, /* a sandboxed page, a file */
    {LISTED, LISTED, "h:2379", false},
    {LISTED, "http://evil", "h:2379", true},
    {"*", "http://evil", "h:2379", false},
};

TEST(page, .times = CP_COUNT(pages))
{
    ck_assert_int_eq(
        cors_is_foreign(pages[_i].allowed, span_of(pages[_i].origin), span_of(pages[_i].host)),
        pages[_i].foreign);
}

static void up(void)
{
    b.cors = "https://b.example:443," LISTED;
    bench_up();
}

static void down(void)
{
    bench_down();
    b.cors = NULL;
}

TEST_DEFAULTS(.setup = up, .teardown = down);

static const struct {
    const char *method, *target;
    int status;
} answers[] = {
    {"GET", "/echo", 200},        {"OPTIONS", "/echo", 200},       {"HEAD", "/echo", 200},
    {"GET", "/fixed", 405},       {"GET", "/list/200000", 200},    {"PUT", "/write", 201},
    {"GET", "/watch/a?bad", 400}, {"GET", "/watch/a?past=1", 200},
};

TEST(headers, .times = CP_COUNT(answers))
{
    static const char *const origins[] = {"", "Origin: http://other\r\n",
                                          "oRIGIN:  " LISTED " \t\r\nOrigin: http://other\r\n"};
    for (size_t i = 0; i < CP_COUNT(origins); i++) {
        struct answer a = {0};
        struct buf text = {0};
        int fd = client_open();
        bool listed = i == 2;
        buf_printf(&text, "%s %s HTTP/1.1\r\n" HOST "%s\r\n", answers[_i].method,
                   answers[_i].target, origins[i]);
        ask(fd, answers[_i].method, buf_cstr(&text), answers[_i].status, &a);
        ck_assert_pstr_eq(answer_header(&a, "Access-Control-Allow-Origin"), listed ? LISTED : NULL);
        ck_assert_pstr_eq(answer_header(&a, "Access-Control-Allow-Methods"),
                          listed ? "POST, GET, OPTIONS, PUT, DELETE" : NULL);
        ck_assert_pstr_eq(answer_header(&a, "Access-Control-Allow-Headers"),
                          listed ? "accept, content-type, authorization" : NULL);
        ck_assert_pstr_eq(answer_header(&a, "Vary"), "Origin");
        buf_fini(&text);
        answer_fini(&a);
        close(fd);
    }
}

static const struct {
    const char *asked;
    bool more;
} preflights[] = {
    {"Access-Control-Request-Method: PUT\r\n", false},
    {"Access-Control-Request-Method: PUT\r\n"
     "Access-Control-Request-Headers: content-type, x-if-match\r\n",
     false},
    {"Access-Control-Request-Method: PATCH\r\n", true},
    {"Access-Control-Request-Headers: if-match\r\n", true},
    {"Access-Control-Request-Headers: content-type , If-None-Match,x\r\n", true},
    {"access-control-request-headers: if-none-match\r\n"
     "access-control-request-headers: x\r\n",
     true},
};

TEST(preflight, .times = CP_COUNT(preflights))
{
    for (size_t listed = 0; listed < 2; listed++) {
        struct answer a = {0};
        struct buf text = {0};
        int fd = client_open();
        bool more = preflights[_i].more;
        buf_printf(&text, "OPTIONS /echo HTTP/1.1\r\n" HOST "Origin: %s\r\n%s\r\n",
                   listed ? LISTED : "http://other", preflights[_i].asked);
        ask(fd, "OPTIONS", buf_cstr(&text), 200, &a);
        const char *methods =
            more ? "POST, GET, OPTIONS, PUT, DELETE, PATCH" : "POST, GET, OPTIONS, PUT, DELETE";
        const char *names = more ? "accept, content-type, authorization, if-match, if-none-match"
                                 : "accept, content-type, authorization";
        ck_assert_pstr_eq(answer_header(&a, "Access-Control-Allow-Methods"),
                          listed ? methods : NULL);
        ck_assert_pstr_eq(answer_header(&a, "Access-Control-Allow-Headers"), listed ? names : NULL);
        buf_fini(&text);
        answer_fini(&a);
        close(fd);
    }
}

/* The origin of one request says nothing of the next. */
TEST(not_kept)
{
    struct answer a = {0};
    int fd = client_open();
    ask(fd, "GET", "GET /echo HTTP/1.1\r\n" HOST "Origin: " LISTED "\r\n\r\n", 200, &a);
    ck_assert_ptr_nonnull(answer_header(&a, "Access-Control-Allow-Origin"));
    ask(fd, "GET", "GET /echo HTTP/1.1\r\n" HOST "\r\n", 200, &a);
    ck_assert_ptr_null(answer_header(&a, "Access-Control-Allow-Origin"));
    answer_fini(&a);
    close(fd);
}
