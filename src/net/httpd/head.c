/* head: checks a head that libmicrohttpd has read. It lets much pass that Go's server refuses. */
#include "base/mem.h"
#include "net/httpd/httpd_priv.h"

#include <ctype.h>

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
    return framing_head_is_whole(c, head, version) ? NULL : "";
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
    struct span connection = httpd_find_header(head, "Connection");

    c->pub.stage = HTTPD_BODY;
    c->pub.moved_s = c->loop->pub.now_s;
    c->http10 = head->http10;
    c->is_head = span_eq(head->method, SPAN("HEAD"));
    c->is_last = connection.ptr != NULL ? span_eq_nocase(connection, "close") : head->http10;
    head->bytes = head->target.len;
    for (size_t i = 0; i < head->n_headers; i++) {
        struct span *value = &head->headers[i].value;

        head->bytes += head->headers[i].name.len + value->len + LIMIT_HEAD_COST;
        while (value->len > 0 && isblank((unsigned char)value->ptr[value->len - 1]))
            value->len--;
    }
    if (head->bytes > max)
        httpd_refuse(&c->pub, head->target.len > max ? 414 : 431, "");
    else if (room_check(c))
        c->loop->service->on_head(&c->pub, head);
}

void head_take(struct conn *c, const char *method, const char *version)
{
    const union MHD_ConnectionInfo *info =
        MHD_get_connection_info(c->mhd, MHD_CONNECTION_INFO_REQUEST_HEADER_SIZE);

    if (info == NULL) {
        httpd_close(&c->pub);
        return;
    }
    c->head_bytes = info->header_size;

    int n = MHD_get_connection_values_n(c->mhd, MHD_HEADER_KIND, NULL, NULL);
    struct httpd_head head = {.method = span_of(method),
                              .target = buf_as_span(&c->target),
                              .http10 = strcmp(version, MHD_HTTP_VERSION_1_0) == 0,
                              .headers = mem_alloc(((size_t)n + 1) * sizeof(head.headers[0]))};

    (void)MHD_get_connection_values_n(c->mhd, MHD_HEADER_KIND, add_header, &head);

    const char *fault = find_fault(c, &head, version);
    int status = framing_read_length(c, &head);

    if (status != 0)
        httpd_refuse(&c->pub, status, "");
    else if (fault != NULL)
        httpd_refuse(&c->pub, MHD_HTTP_BAD_REQUEST, fault);
    else
        pass_on(c, &head);
    mem_free(head.headers);
}
