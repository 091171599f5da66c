/* direct_response: what is sent on a direct connection. */
#include "net/httpd/httpd_priv.h"

#include <errno.h>
#include <stdio.h>
#include <sys/uio.h>

#define COPY_BYTES    4096 /* a body up to this size is copied behind its head */
#define SMALL_BYTES   8192 /* a response up to this size is sent together with others */
#define PIECE_BYTES   32768
#define PIECES_A_PASS 16
#define CHUNK_HEAD    6 /* "8000\r\n" */

/* Keeps what the socket did not take. SENT: bytes, or -errno. */
static void keep_unsent(struct httpd_conn *c, ssize_t sent, struct span head, struct span body)
{
    size_t n = sent > 0 ? (size_t)sent : 0;

    if (sent < 0 && sent != -EAGAIN && sent != -ENOBUFS && sent != -EINTR)
        c->broken = true;
    if (c->broken || n == head.len + body.len)
        return;
    c->moved_s = c->worker->now_s;
    if (n < head.len)
        buf_span(&c->unsent, span_from(head, n));
    buf_span(&c->unsent, n > head.len ? span_from(body, n - head.len) : body);
}

static void send_now(struct httpd_conn *c, struct span head, struct span body)
{
    struct iovec v[2] = {{(char *)(uintptr_t)head.ptr, head.len},
                         {(char *)(uintptr_t)body.ptr, body.len}};
    struct msghdr m = {.msg_iov = v, .msg_iovlen = 2};
    ssize_t n = body.len == 0 ? send(c->fd, head.ptr, head.len, MSG_NOSIGNAL | MSG_DONTWAIT)
                              : sendmsg(c->fd, &m, MSG_NOSIGNAL | MSG_DONTWAIT);

    keep_unsent(c, n < 0 ? -errno : n, head, body);
}

void direct_output_sent(struct httpd_conn *c, ssize_t result)
{
    keep_unsent(c, result, span_make(c->worker->output.ptr + c->output_at, c->output_bytes),
                SPAN(""));
    c->output_bytes = 0;
}

static enum direct_next send_unsent(struct httpd_conn *c)
{
    while (!c->broken && c->sent < c->unsent.len) {
        ssize_t n = send(c->fd, c->unsent.ptr + c->sent, c->unsent.len - c->sent,
                         MSG_NOSIGNAL | MSG_DONTWAIT);

        if (n < 0 && (errno == EAGAIN || errno == ENOBUFS))
            return WAIT;
        c->broken = n < 0;
        c->sent += n > 0 ? (size_t)n : 0;
        c->moved_s = c->worker->now_s;
    }
    c->sent = 0;
    buf_shrink(&c->unsent, CONN_KEEP_BYTES);
    return c->broken ? END : GO_ON;
}

static struct buf *begin_response(struct httpd_conn *c, const struct httpd_response *r)
{
    struct buf *out = &c->worker->output;

    c->responding = true;
    c->ends = r->ends || c->worker->draining;
    c->output_at = out->len;
    buf_lit(out, "HTTP/1.1 ");
    buf_u64(out, (uint64_t)r->status);
    buf_char(out, ' ');
    buf_span(out, span_of(MHD_get_reason_phrase_for((unsigned)r->status)));
    buf_lit(out, "\r\n");
    if (c->ends)
        buf_lit(out, "Connection: close\r\n");
    buf_span(out, buf_as_span(r->headers));
    return out;
}

/* BODY stands behind the output in its own memory. */
static void end_response(struct httpd_conn *c, struct span body)
{
    struct buf *out = &c->worker->output;
    struct span head = span_from(buf_as_span(out), c->output_at);

    if (body.len == 0 && head.len <= SMALL_BYTES) {
        c->output_bytes = head.len;
        return;
    }
    send_now(c, head, body);
    out->len = c->output_at;
}

static void add_length(struct buf *out, uint64_t n)
{
    buf_lit(out, "Content-Length: ");
    buf_u64(out, n);
    buf_lit(out, "\r\n\r\n");
}

void direct_respond(struct httpd_conn *c, const struct httpd_response *r, struct span body)
{
    struct buf *out = begin_response(c, r);

    if (r->chunked)
        buf_printf(out, "Transfer-Encoding: chunked\r\n\r\n%zx\r\n", body.len);
    else if (r->status == MHD_HTTP_NO_CONTENT || r->status == MHD_HTTP_NOT_MODIFIED)
        buf_lit(out, "\r\n"); /* a length would be that of the body which is not sent */
    else
        add_length(out, body.len);
    if (c->is_head)
        body.len = 0;
    if (r->chunked || body.len <= COPY_BYTES) {
        buf_span(out, body);
        body.len = 0;
    }
    if (r->chunked)
        buf_lit(out, "\r\n0\r\n\r\n");
    end_response(c, body);
}

void direct_respond_pieces(struct httpd_conn *c, const struct httpd_response *r, uint64_t length,
                           MHD_ContentReaderCallback read, void *ctx)
{
    struct buf *out = begin_response(c, r);

    c->chunked = !r->ends && length == MHD_SIZE_UNKNOWN;
    c->read = c->is_head ? NULL : read;
    c->read_ctx = ctx;
    c->read_bytes = 0;
    if (c->chunked)
        buf_lit(out, "Transfer-Encoding: chunked\r\n\r\n");
    else if (r->ends)
        buf_lit(out, "\r\n");
    else
        add_length(out, length);
    end_response(c, SPAN(""));
}

/* Asks the service for the next piece of the body, and sends it. */
static enum direct_next send_piece(struct httpd_conn *c)
{
    struct buf *out = &c->worker->output;
    char size[CHUNK_HEAD + 1];

    buf_clear(out);
    buf_reserve(out, CHUNK_HEAD + PIECE_BYTES + 2);

    char *piece = out->ptr + CHUNK_HEAD;
    ssize_t n = c->read(c->read_ctx, c->read_bytes, piece, PIECE_BYTES);

    if (n == 0)
        return WAIT;
    if (n == MHD_CONTENT_READER_END_OF_STREAM) {
        c->read = NULL;
        if (c->chunked)
            send_now(c, SPAN("0\r\n\r\n"), SPAN(""));
        return GO_ON;
    }
    if (n < 0)
        return END;

    size_t len = (size_t)n;

    c->read_bytes += len;
    if (c->chunked) {
        size_t digits = (size_t)snprintf(size, sizeof(size), "%zx\r\n", len);

        memcpy(piece + len, "\r\n", 2);
        piece -= digits;
        memcpy(piece, size, digits);
        len += digits + 2;
    }
    send_now(c, span_make(piece, len), SPAN(""));
    return GO_ON;
}

enum direct_next direct_send_rest(struct httpd_conn *c)
{
    enum direct_next next = send_unsent(c);

    for (unsigned pieces = 0; next == GO_ON && c->read != NULL; pieces++) {
        if (pieces == PIECES_A_PASS) {
            direct_queue(c);
            return WAIT;
        }
        next = send_piece(c);
        if (next == GO_ON)
            next = send_unsent(c);
    }
    return next;
}
