/* The head of a request, as the proxy sends it on. The input is a line "METHOD TARGET", and a line
 * "NAME: VALUE" for each header. */
#include "fuzz.h"
#include "server/proxy/request_head.h"

#include <netinet/in.h>

#define HEADERS_MAX 32

static bool is_word(struct span text)
{
    return text.len > 0 && !span_has_control(text) && !span_contains(text, SPAN(" "));
}

/* Returns false for some of the heads that net/httpd refuses before the proxy sees them. */
static bool read_head(struct span input, struct httpd_head *head)
{
    head->target = span_cut(&input, '\n');
    head->method = span_cut(&head->target, ' ');
    while (input.len > 0 && head->n_headers < HEADERS_MAX) {
        struct span value = span_cut(&input, '\n'), name = span_cut(&value, ':');

        if (!is_word(name))
            return false;
        head->headers[head->n_headers++] = (struct httpd_header){name, span_trim_space(value)};
    }
    return is_word(head->method) && is_word(head->target);
}

static void expect(struct span *rest, struct span start)
{
    CP_ASSERT(span_starts(*rest, start));
    *rest = span_from(*rest, start.len);
}

/* The client must have no say in where the member sees the end of the request. */
static bool is_framing(struct span name)
{
    return span_eq_nocase(name, "content-length") || span_eq_nocase(name, "transfer-encoding") ||
           span_eq_nocase(name, "expect");
}

static void check_headers(const struct httpd_head *head, struct span lines)
{
    for (const struct httpd_header *h = head->headers; h < head->headers + head->n_headers; h++) {
        if (is_framing(h->name) || request_head_is_hop(h->name) ||
            span_eq_nocase(h->name, "x-forwarded-for"))
            continue;
        expect(&lines, h->name);
        expect(&lines, h->value.len > 0 ? SPAN(": ") : SPAN(";"));
        CP_ASSERT(span_eq(span_cut(&lines, '\n'), h->value));
    }
    expect(&lines, SPAN("X-Forwarded-For:"));
    CP_ASSERT(span_ends(span_cut(&lines, '\n'), SPAN(" 127.0.0.1")));
    while (lines.len > 0) /* libcurl does not send these */
        CP_ASSERT(span_ends(span_cut(&lines, '\n'), SPAN(":")));
}

/* A path in which each byte is escaped must be treated in the same way. */
static void check_other_spelling(struct httpd_head head, const struct request_head *first)
{
    struct request_head second = {0};
    struct buf target = {0};

    buf_char(&target, '/');
    for (size_t i = 1; i < first->path.len; i++)
        buf_printf(&target, "%%%02x", (unsigned char)first->path.ptr[i]);
    buf_span(&target, span_from(head.target, httpd_path(head.target).len));
    head.method = buf_as_span(&first->method);
    head.target = buf_as_span(&target);
    request_head_copy(&second, &head, NULL, &(struct policy){0});
    CP_ASSERT(span_eq(buf_as_span(&second.path), buf_as_span(&first->path)));
    CP_ASSERT(second.is_read == first->is_read && second.is_watch == first->is_watch);
    request_head_fini(&second);
    buf_fini(&target);
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t n)
{
    struct sockaddr_in client = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    struct httpd_header headers[HEADERS_MAX];
    struct httpd_head head = {.headers = headers};
    struct request_head copy = {0};

    if (!read_head(span_make(bytes, n), &head))
        return 0;
    request_head_copy(&copy, &head, (const struct sockaddr *)&client, &(struct policy){0});
    CP_ASSERT(span_eq(buf_as_span(&copy.target), head.target));
    CP_ASSERT(span_eq(buf_as_span(&copy.method), head.method) ||
              (span_eq(head.method, SPAN("OPTIONS")) && request_head_has_path(&copy, "/readyz")));
    CP_ASSERT(!copy.is_read || request_head_has_method(&copy, "GET") ||
              request_head_has_method(&copy, "HEAD"));
    CP_ASSERT(!(copy.event_a_chunk || copy.is_event_source) || (copy.is_watch && copy.is_read));
    check_headers(&head, buf_as_span(&copy.headers));
    if (head.target.ptr[0] == '/' && copy.path.len > 0)
        check_other_spelling(head, &copy);
    request_head_fini(&copy);
    return 0;
}
