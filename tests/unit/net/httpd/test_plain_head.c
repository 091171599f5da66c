/* plain_head: what is not certain to be harmless is not plain. */
#include "net/httpd/plain_head.h"
#include "test_httpd.h"

#define HOST "Host: a\r\n"
#define GET  "GET / HTTP/1.1\r\n" HOST

static const struct row {
    const char *head;
    bool plain;
    size_t body_bytes;
} rows[] = {
    {GET "\r\n", true, 0},
    {"PATCH /a%20b?c=d#e HTTP/1.1\r\n" HOST "\r\n", true, 0},
    {GET "content-length: 12\r\n\r\n", true, 12},
    {GET "Connection: Keep-Alive\r\nAccept:\r\nX-Any:   a b \r\n\r\n", true, 0},
    /* the first line */
    {"\r\nGET / HTTP/1.1\r\n\r\n", false, 0},
    {"get / HTTP/1.1\r\n\r\n", false, 0},
    {"OPTIONSS / HTTP/1.1\r\n\r\n", false, 0},
    {"GET / HTTP/1.0\r\n\r\n", true, 0},
    {"GET / HTTP/1.2\r\n\r\n", false, 0},
    {"GET / HTTP/1.1 \r\n\r\n", false, 0},
    {"GET /\r\n\r\n", false, 0},
    {"GET HTTP/1.1\r\n\r\n", false, 0},
    {"GET  HTTP/1.1\r\n\r\n", false, 0},
    {"GET  / HTTP/1.1\r\n\r\n", false, 0},
    {"GET / / HTTP/1.1\r\n\r\n", false, 0},
    {"GET /\x80 HTTP/1.1\r\n\r\n", false, 0},
    {"GET http://a/ HTTP/1.1\r\n\r\n", false, 0},
    {"GET * HTTP/1.1\r\n\r\n", false, 0},
    /* lines */
    {GET "A: b\n\r\n\r\n", false, 0},
    {GET "A: b\nContent-Length: 5\r\n\r\n", false, 0},
    {GET "A: b\rContent-Length: 5\r\n\r\n", false, 0},
    {GET "A: b\r\n folded\r\n\r\n", false, 0},
    {GET "A: b\r\n\tContent-Length: 5\r\n\r\n", false, 0},
    {GET "A: b\tc\r\n\r\n", false, 0},
    {GET "A:\tb\r\n\r\n", false, 0},
    {GET "no colon\r\n\r\n", false, 0},
    {GET ": no name\r\n\r\n", false, 0},
    {GET "Blank : behind\r\n\r\n", false, 0},
    {GET "Under_score: 1\r\n\r\n", false, 0},
    /* where the request ends */
    {GET "Transfer-Encoding: chunked\r\n\r\n", false, 0},
    {GET "transfer-encoding: identity\r\n\r\n", false, 0},
    {GET "Transfer-Encoding : chunked\r\n\r\n", false, 0},
    {GET "Transfer_Encoding: chunked\r\n\r\n", false, 0},
    {GET "Content-Length: 5\r\nTransfer-Encoding: chunked\r\n\r\n", false, 0},
    {GET "Content-Length: 5\r\nContent-Length: 5\r\n\r\n", false, 0},
    {GET "Content-Length: 5, 5\r\n\r\n", false, 0},
    {GET "Content-Length: +5\r\n\r\n", false, 0},
    {GET "Content-Length: -5\r\n\r\n", false, 0},
    {GET "Content-Length: 0x5\r\n\r\n", false, 0},
    {GET "Content-Length: 5 \r\n\r\n", false, 0},
    {GET "Content-Length:\r\n\r\n", false, 0},
    {GET "Content-Length: 18446744073709551621\r\n\r\n", false, 0},
    /* what becomes of the connection */
    {GET "Connection: close\r\n\r\n", true, 0},
    {GET "Connection: close\r\nConnection: keep-alive\r\n\r\n", false, 0},
    {GET "Connection: keep-alive, Content-Length\r\n\r\n", false, 0},
    {GET "Upgrade: h2c\r\n\r\n", false, 0},
    {GET "Trailer: a\r\n\r\n", false, 0},
    {GET "Expect: 100-continue\r\n\r\n", false, 0},
};

START_TEST(only_certain_heads_are_plain)
{
    const struct row *row = &rows[_i];
    struct span head = span_of(row->head);
    struct plain_head h;

    ck_assert_uint_eq(plain_head_length(head), head.len);
    ck_assert_msg(plain_head_parse(head, &h) == row->plain, "%s", row->head);
    if (row->plain)
        ck_assert_uint_eq(h.head.body_bytes, row->body_bytes);
}
END_TEST

START_TEST(a_nul_is_not_plain)
{
    static const char target[] = "GET /\0 HTTP/1.1\r\n\r\n", value[] = GET "A: b\0c\r\n\r\n";
    struct plain_head h;

    ck_assert(!plain_head_parse(span_make(target, sizeof(target) - 1), &h));
    ck_assert(!plain_head_parse(span_make(value, sizeof(value) - 1), &h));
}
END_TEST

START_TEST(a_plain_head_is_taken_apart)
{
    static const char text[] = "PUT /k?a=b HTTP/1.1\r\nHost:  h\r\nContent-Length: 3\r\n\r\nabc";
    struct span input = span_make(text, sizeof(text) - 1);
    struct plain_head h;

    for (size_t n = 0; n < input.len - 3; n++)
        ck_assert_uint_eq(plain_head_length(span_make(text, n)), 0);
    ck_assert_uint_eq(plain_head_length(input), input.len - 3);
    ck_assert(plain_head_parse(span_make(text, input.len - 3), &h));
    ck_assert(span_eq(h.head.method, SPAN("PUT")));
    ck_assert(span_eq(h.head.target, SPAN("/k?a=b")));
    ck_assert_uint_eq(h.head.n_headers, 2);
    ck_assert(span_eq(h.headers[0].name, SPAN("Host")));
    ck_assert(span_eq(h.headers[0].value, SPAN("h")));
    ck_assert_uint_eq(h.head.body_bytes, 3);
}
END_TEST

START_TEST(too_many_headers_are_not_plain)
{
    char text[16 + PLAIN_HEADERS * 6 + 16] = "GET / HTTP/1.1\r\n";
    struct plain_head h;

    for (unsigned i = 0; i < PLAIN_HEADERS; i++)
        strcat(text, "A: b\r\n");
    strcat(text, "\r\n");
    ck_assert(plain_head_parse(span_of(text), &h));
    strcpy(text + strlen(text) - 2, "A: b\r\n\r\n");
    ck_assert(!plain_head_parse(span_of(text), &h));
}
END_TEST

TCase *plain_head_case(void)
{
    TCase *t = tcase_create("plain_head");

    tcase_add_loop_test(t, only_certain_heads_are_plain, 0, (int)(sizeof(rows) / sizeof(rows[0])));
    tcase_add_test(t, a_nul_is_not_plain);
    tcase_add_test(t, a_plain_head_is_taken_apart);
    tcase_add_test(t, too_many_headers_are_not_plain);
    return t;
}
