/* response: what a service answers, as libmicrohttpd or a direct connection takes it. */
#include "net/httpd/httpd_priv.h"
#include "net/httpd/plain_head.h"

#include <sys/socket.h>

struct buf *httpd_headers(struct httpd_conn *c)
{
    buf_clear(&c->worker->headers);
    return &c->worker->headers;
}

void httpd_each_header(const struct httpd_conn *c, MHD_KeyValueIteratorN f, void *ctx)
{
    if (!c->direct) {
        MHD_get_connection_values_n(c->mhd, MHD_HEADER_KIND, f, ctx);
        return;
    }
    for (unsigned i = 0; i < c->plain->n_headers; i++) {
        struct span name = c->plain->headers[i].name, value = c->plain->headers[i].value;

        (void)f(ctx, MHD_HEADER_KIND, name.ptr, name.len, value.ptr, value.len);
    }
}

/* Cuts the lines of R into strings. */
static void add_headers(struct MHD_Response *m, const struct httpd_response *r)
{
    const char *end = buf_cstr(r->headers) + r->headers->len;

    for (char *line = r->headers->ptr; line < end;) {
        char *value = strstr(line, ": "), *next = strstr(line, "\r\n");

        *value = *next = '\0';
        /* Refused are only control characters, which no value has, and a lack of memory. */
        (void)MHD_add_response_header(m, line, value + 2);
        line = next + 2;
    }
}

static enum MHD_ResponseFlags flags_of(const struct httpd_response *r)
{
    if (r->ends)
        return MHD_RF_HTTP_1_0_COMPATIBLE_STRICT;

    unsigned flags = r->http10 ? MHD_RF_HTTP_1_0_SERVER : MHD_RF_NONE;

#if MHD_VERSION >= 0x00097701
    /* Else "Content-Length: 0" would say that the body which the client has is empty. */
    if (r->status == MHD_HTTP_NOT_MODIFIED)
        flags |= MHD_RF_HEAD_ONLY_RESPONSE;
#endif
    return (enum MHD_ResponseFlags)flags;
}

static enum MHD_Result queue(struct httpd_conn *c, const struct httpd_response *r,
                             struct MHD_Response *m)
{
    if (m == NULL)
        return MHD_NO;
    if (c->worker->draining && !r->ends)
        (void)MHD_add_response_header(m, "Connection", "close");
    add_headers(m, r);
    if (r->chunked)
        (void)MHD_add_response_header(m, "Transfer-Encoding", "chunked");
    (void)MHD_set_response_options(m, flags_of(r), MHD_RO_END);

    enum MHD_Result rc = MHD_queue_response(c->mhd, (unsigned)r->status, m);

    MHD_destroy_response(m);
    return rc;
}

enum MHD_Result httpd_respond(struct httpd_conn *c, const struct httpd_response *r,
                              struct span body, void (*free_body)(void *owner), void *owner)
{
    struct MHD_Response *m;

    if (c->direct) {
        direct_respond(c, r, body);
        if (free_body != NULL)
            free_body(owner);
        return MHD_YES;
    }
    if (free_body == NULL)
        return queue(c, r,
                     MHD_create_response_from_buffer(body.len, (void *)(uintptr_t)body.ptr,
                                                     MHD_RESPMEM_PERSISTENT));
    m = MHD_create_response_from_buffer_with_free_callback_cls(
        body.len, (void *)(uintptr_t)body.ptr, free_body, owner);
    if (m == NULL)
        free_body(owner);
    return queue(c, r, m);
}

enum MHD_Result httpd_respond_pieces(struct httpd_conn *c, const struct httpd_response *r,
                                     uint64_t length, MHD_ContentReaderCallback read, size_t block,
                                     void *ctx)
{
    if (c->direct) {
        direct_respond_pieces(c, r, length, read, ctx);
        return MHD_YES;
    }
    return queue(c, r, MHD_create_response_from_callback(length, block, read, ctx, NULL));
}

void httpd_send_past(struct httpd_conn *c, struct span response)
{
    if (c->tls != NULL)
        tls_visit_send(c->tls, response.ptr, response.len);
    else
        (void)!send(c->fd, response.ptr, response.len, MSG_DONTWAIT | MSG_NOSIGNAL);
    c->lingers = true;
}

void httpd_refuse_past(struct httpd_conn *c, const char *status, const char *text)
{
    struct buf out = {0};

    buf_printf(&out,
               "HTTP/1.1 %s\r\nContent-Type: text/plain; charset=utf-8\r\n"
               "Connection: close\r\n\r\n%s%s",
               status, status, text);
    httpd_send_past(c, buf_as_span(&out));
    buf_fini(&out);
}
