/* head: checks a head that libmicrohttpd has read. It lets much pass that Go's server refuses, and
 * can lose the length of the body, which would then run as a request.
 *
 * libmicrohttpd cuts the head into strings where it lies. If these follow each other with nothing
 * but line ends between them, it has neither skipped nor moved anything. Version 0.9 skips what
 * follows a NUL, and loses a folded header: it appends the next lines to a copy of the name. */
#include "base/mem.h"
#include "base/num.h"
#include "net/httpd/httpd_priv.h"

#include <ctype.h>

/* Later versions refuse a NUL in the first line, and skip a line that begins with one. */
#define STOPS_AT_NUL (MHD_VERSION < 0x01000000)

static bool is_token(struct span s)
{
    static const char marks[] = "-_.!#$%&'*+^`|~";

    for (size_t i = 0; i < s.len; i++) {
        if (!isalnum((unsigned char)s.ptr[i]) && memchr(marks, s.ptr[i], sizeof(marks) - 1) == NULL)
            return false;
    }
    return s.len > 0;
}

/* No control character but TAB. */
static bool is_text(struct span s)
{
    while (s.len > 0) {
        if (span_has_control(span_cut(&s, '\t')))
            return false;
    }
    return true;
}

/* Is there only what is left of line ends from FROM to TO? In version 0.9, at most MAX bytes. */
static bool is_line_end(const char *from, const char *to, size_t max)
{
    if (to <= from || (STOPS_AT_NUL && (size_t)(to - from) > max))
        return false;
    while (from < to && (*from == '\0' || isspace((unsigned char)*from)))
        from++;
    return from == to;
}

/* Would the loss of a header whose name begins like this change what is written? */
static bool is_vital(struct span name)
{
    struct span word = span_cut(&name, '-');

    return span_eq_nocase(word, "Content") || span_eq_nocase(word, "Transfer") ||
           span_eq_nocase(word, "If");
}

/* AT is the end of a line. Gives the end of the last line that continues it. */
static const char *skip_folded(const char *at, const char *end)
{
    while (end - at > 2) {
        const char *line = at + (at[1] == '\0' ? 2 : 1);

        if (!isblank((unsigned char)*line))
            break;
        at = line + strnlen(line, (size_t)(end - line));
    }
    return at;
}

static bool is_read_whole(const struct conn *c, const struct httpd_head *head, const char *version)
{
    const union MHD_ConnectionInfo *info =
        MHD_get_connection_info(c->mhd, MHD_CONNECTION_INFO_REQUEST_HEADER_SIZE);
    const char *at = version + strlen(version);
    size_t line_end_bytes = 2;

    if (info == NULL || (STOPS_AT_NUL && (uintptr_t)version != c->target_end + 1))
        return false;

    const char *end = head->method.ptr + info->header_size;

    for (size_t i = 0; i < head->n_headers; i++) {
        const struct httpd_header *h = &head->headers[i];

        if (h->value.ptr <= h->name.ptr + h->name.len) { /* folded */
            if (is_vital(h->name))
                return false;
            at = skip_folded(h->value.ptr + h->value.len, end);
            continue;
        }
        if (!is_line_end(at, h->name.ptr, 2))
            return false;
        line_end_bytes = (size_t)(h->name.ptr - at);
        at = h->value.ptr + h->value.len;
    }
    /* Later versions may have moved the body over the last bytes. A few cannot hide a length. */
    if (!STOPS_AT_NUL && (size_t)(end - at) < sizeof("Content-Length:0"))
        return true;
    return is_line_end(at, end, line_end_bytes + 2);
}

/* Sets the length of the body. Gives 0, or the status that refuses the request. */
static int read_framing(struct conn *c, struct httpd_head *head)
{
    struct span length = {0}, coding = {0};
    unsigned codings = 0;

    for (size_t i = 0; i < head->n_headers; i++) {
        const struct httpd_header *h = &head->headers[i];

        if (span_eq_nocase(h->name, "Content-Length")) {
            if (length.ptr != NULL && !span_eq(length, h->value))
                return MHD_HTTP_BAD_REQUEST;
            length = h->value;
        } else if (span_eq_nocase(h->name, "Transfer-Encoding")) {
            coding = h->value;
            codings++;
        }
    }
    c->has_chunks = codings > 0;
    if (codings == 0)
        return length.ptr == NULL || num_u64(length, &head->body_bytes) ? 0 : MHD_HTTP_BAD_REQUEST;
    if (head->http10) /* which has no codings */
        return MHD_HTTP_BAD_REQUEST;
    return codings == 1 && span_eq_nocase(coding, "chunked") ? 0 : MHD_HTTP_NOT_IMPLEMENTED;
}

/* Gives the reason for a 400, or NULL. */
static const char *find_fault(const struct conn *c, const struct httpd_head *head,
                              const char *version)
{
    if (!is_token(head->method) || head->target.len == 0 || span_has_control(head->target) ||
        memchr(head->target.ptr, ' ', head->target.len) != NULL)
        return "";
    for (size_t i = 0; i < head->n_headers; i++) {
        if (!is_token(head->headers[i].name))
            return ": invalid header name";
        if (!is_text(head->headers[i].value))
            return span_eq_nocase(head->headers[i].name, "Host") ? ": malformed Host header"
                                                                 : ": invalid header value";
    }
    return is_read_whole(c, head, version) ? NULL : "";
}

static enum MHD_Result add_header(void *ctx, enum MHD_ValueKind kind, const char *name,
                                  size_t name_len, const char *value, size_t value_len)
{
    struct httpd_head *head = ctx;

    (void)kind;
    head->headers[head->n_headers++] =
        (struct httpd_header){span_make(name, name_len), span_make(value, value_len)};
    return MHD_YES;
}

static void pass_on(struct conn *c, struct httpd_head *head)
{
    size_t max = c->loop->server->conf.head_bytes;

    c->pub.stage = HTTPD_BODY;
    c->pub.moved_s = c->loop->pub.now_s;
    c->http10 = head->http10;
    c->is_head = span_eq(head->method, SPAN("HEAD"));
    c->is_last = span_eq_nocase(httpd_find_header(head, "Connection"), "close");
    head->bytes = head->target.len;
    for (size_t i = 0; i < head->n_headers; i++) {
        struct span *value = &head->headers[i].value;

        head->bytes += head->headers[i].name.len + value->len + LIMIT_HEAD_COST;
        while (value->len > 0 && isblank((unsigned char)value->ptr[value->len - 1]))
            value->len--;
    }
    if (head->bytes > max)
        httpd_refuse(&c->pub, head->target.len > max ? 414 : 431, "");
    else
        c->loop->service->on_head(&c->pub, head);
}

void head_take(struct conn *c, const char *method, const char *version)
{
    int n = MHD_get_connection_values_n(c->mhd, MHD_HEADER_KIND, NULL, NULL);
    struct httpd_head head = {.method = span_of(method),
                              .target = buf_as_span(&c->target),
                              .http10 = strcmp(version, MHD_HTTP_VERSION_1_0) == 0,
                              .headers = mem_alloc(((size_t)n + 1) * sizeof(head.headers[0]))};

    (void)MHD_get_connection_values_n(c->mhd, MHD_HEADER_KIND, add_header, &head);

    const char *fault = find_fault(c, &head, version);
    int status = read_framing(c, &head);

    if (status != 0)
        httpd_refuse(&c->pub, status, "");
    else if (fault != NULL)
        httpd_refuse(&c->pub, MHD_HTTP_BAD_REQUEST, fault);
    else
        pass_on(c, &head);
    mem_free(head.headers);
}

static enum MHD_Result skip_trailer(void *ctx, enum MHD_ValueKind kind, const char *name,
                                    const char *value)
{
    const char **line = ctx;

    (void)kind;
    if (value < *line) /* the last header again, if the first line came in parts */
        return MHD_YES;
    *line = name == *line ? value + strlen(value) + 2 : NULL; /* folded, or text was skipped */
    return *line != NULL ? MHD_YES : MHD_NO;
}

/* Version 0.9 moves the trailers to the end of the head, and ends them at any line that begins with
 * a NUL or a colon. An empty line leaves exactly two NULs. */
bool head_trailers_are_whole(const struct conn *c, const char *method)
{
    if (!STOPS_AT_NUL || !c->has_chunks)
        return true;

    const union MHD_ConnectionInfo *info =
        MHD_get_connection_info(c->mhd, MHD_CONNECTION_INFO_REQUEST_HEADER_SIZE);
    const char *line = method + info->header_size;

    (void)MHD_get_connection_values(c->mhd, MHD_FOOTER_KIND, skip_trailer, &line);
    return line != NULL && line[0] == '\0' && line[1] == '\0' && line[2] != '\0';
}
