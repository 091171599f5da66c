/* A response in the form that libmicrohttpd sends. */
#include "base/num.h"
#include "net/httpd/mhd_priv.h"

/* Allocated with each streamed response. Chunks use the connection's buffer instead. */
#define BLOCK_BYTES      16384
#define LIVE_BLOCK_BYTES 1024

/* libmicrohttpd 0.9.75 forgets that there is something left to do. A connection that is to be
 * closed is freed when it is looked at the next time: if it is ready, if it is the one that was
 * silent longest, or if it has a time-out of its own. */
static ssize_t end_body(struct conn *c, bool complete)
{
    if (c->closes || !complete)
        (void)MHD_set_connection_option(c->library.mhd, MHD_CONNECTION_OPTION_TIMEOUT,
                                        c->loop->server->conf.idle_timeout_s + 1);
    c->loop->daemon.again = true;
    return complete ? MHD_CONTENT_READER_END_OF_STREAM : MHD_CONTENT_READER_END_WITH_ERROR;
}

static ssize_t read_body(void *conn, uint64_t position, char *out, size_t max)
{
    struct conn *c = conn;

    (void)position;
    if (c->aborted)
        return end_body(c, false);
    c->asked_pass = c->loop->passes;
    c->pub.moved_s = c->loop->pub.now_s;
    if (c->piece.span.len == 0 && c->next == HTTPD_MORE)
        response_ask_piece(c);

    size_t n = num_min(c->piece.span.len, max);

    if (n > 0) {
        memcpy(out, c->piece.span.ptr, n);
        c->piece.span = span_from(c->piece.span, n);
        c->sent_bytes += n;
    }
    if (c->piece.span.len == 0)
        response_release_piece(c);
    if (n > 0 || c->next == HTTPD_MORE || c->aborted)
        return (ssize_t)n;
    if (c->next != HTTPD_WAIT)
        return end_body(c, c->next == HTTPD_END);
    c->idle = true;
    library_suspend(c);
    return 0;
}

/* A large body is read in pieces, too: that shows how fast the client takes it. */
static struct MHD_Response *create(struct conn *c, uint64_t length)
{
    if (c->next != HTTPD_END || length != c->piece.span.len || length > LIMIT_BODY_SMALL_BYTES) {
        bool unknown = length == HTTPD_LENGTH_UNKNOWN || c->chunked;

        return MHD_create_response_from_callback(
            unknown ? MHD_SIZE_UNKNOWN : length,
            unknown && c->live ? LIVE_BLOCK_BYTES : BLOCK_BYTES, read_body, c, NULL);
    }

    struct MHD_Response *m = MHD_create_response_from_buffer_with_free_callback_cls(
        length, (void *)(uintptr_t)c->piece.span.ptr, c->piece.release, c->piece.owner);

    if (m != NULL) {
        c->piece = (struct httpd_bytes){0};
        c->idle = true; /* libmicrohttpd has a time-out for the rest */
    }
    return m;
}

/* Cuts the lines of R into strings. */
static void add_headers(struct MHD_Response *m, const struct httpd_response *r)
{
    const char *end = buf_cstr(r->headers) + r->headers->len;

    for (char *line = r->headers->ptr; line < end;) {
        char *value = strchr(line, ':'), *next = strchr(value, '\r');

        *value = *next = '\0';
        /* Refused are only control characters, which no value has, and a lack of memory. */
        (void)MHD_add_response_header(m, line, value + 2);
        line = next + 2;
    }
}

struct MHD_Response *library_response_new(struct conn *c, const struct httpd_response *r,
                                          uint64_t length)
{
    struct MHD_Response *m = create(c, length);
    unsigned flags = c->http10 ? MHD_RF_HTTP_1_0_SERVER : MHD_RF_NONE;

    if (m == NULL)
        return NULL;
    if (c->closes)
        (void)MHD_add_response_header(m, "Connection", "close");
    add_headers(m, r);
    if (c->chunked)
        (void)MHD_add_response_header(m, "Transfer-Encoding", "chunked");
    else if (length == HTTPD_LENGTH_UNKNOWN)
        flags |= MHD_RF_HTTP_1_0_COMPATIBLE_STRICT;
#if MHD_VERSION >= 0x00097701
    /* Else "Content-Length: 0" would say that the body which the client has is empty. */
    if (r->status == MHD_HTTP_NOT_MODIFIED)
        flags |= MHD_RF_HEAD_ONLY_RESPONSE;
#endif
    (void)MHD_set_response_options(m, (enum MHD_ResponseFlags)flags, MHD_RO_END);
    return m;
}
