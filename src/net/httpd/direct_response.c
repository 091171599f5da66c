/* direct_response: what is sent on a direct connection. Heads, framing and small pieces gather in
 * an output buffer that the worker lends. A large piece is sent from where it lies, and so is a
 * single one that has its framing. */
#include "base/num.h"
#include "net/httpd/httpd_priv.h"

#include <errno.h>
#include <sys/uio.h>

#define COPY_BYTES   4096 /* a piece up to this size goes into the output */
#define OUTPUT_BYTES 8192 /* beyond this no further piece is asked for */

static struct buf *output_of(struct conn *c)
{
    struct loop *w = c->loop;

    if (c->direct.output.cap == 0 && w->n_spare_outputs > 0)
        c->direct.output = w->spare_outputs[--w->n_spare_outputs];
    else if (c->direct.output.cap == 0)
        buf_reserve(&c->direct.output, CONN_KEEP_BYTES);
    return &c->direct.output;
}

static void return_output(struct conn *c)
{
    struct loop *w = c->loop;

    if (w->n_spare_outputs < SPARE_OUTPUTS)
        w->spare_outputs[w->n_spare_outputs++] = c->direct.output;
    else
        buf_fini(&c->direct.output);
    c->direct.output = (struct buf){0};
}

static void add_chunk_size(struct buf *out, size_t n)
{
    size_t digits = 1;

    while (n >> 4 * digits != 0)
        digits++;
    buf_reserve(out, digits);
    while (digits-- > 0)
        out->ptr[out->len++] = "0123456789abcdef"[n >> 4 * digits & 15];
    buf_lit(out, "\r\n");
}

/* The framing that follows the piece. */
static struct span piece_end(const struct conn *c)
{
    if (!c->chunked)
        return SPAN("");
    if (c->piece.span.len == 0 || c->piece.chunk.len > 0)
        return c->next == HTTPD_END ? SPAN("0\r\n\r\n") : SPAN("");
    return c->next == HTTPD_END ? SPAN("\r\n0\r\n\r\n") : SPAN("\r\n");
}

static bool leaves_alone(const struct conn *c)
{
    return c->piece.chunk.len > 0 && c->next == HTTPD_WAIT && c->direct.output.len == 0;
}

static void add_piece(struct conn *c)
{
    if (c->chunked && c->piece.span.len > 0) {
        if (c->piece.chunk.len > 0)
            c->piece.span = c->piece.chunk;
        else
            add_chunk_size(output_of(c), c->piece.span.len);
    }
    if (c->piece.span.len > COPY_BYTES || leaves_alone(c))
        return;

    struct buf *out = output_of(c);

    buf_span(out, c->piece.span);
    buf_span(out, piece_end(c));
    response_release_piece(c);
}

void direct_response_begin(struct conn *c, const struct httpd_response *r, uint64_t length)
{
    response_add_head(output_of(c), c, r, length);
    add_piece(c);
}

void direct_response_fill(struct conn *c)
{
    bool gave = true;

    while (gave && c->next == HTTPD_MORE && c->piece.span.len == 0 && !c->aborted &&
           c->direct.output.len < OUTPUT_BYTES) {
        response_ask_piece(c);
        gave = c->piece.span.len > 0;
        add_piece(c);
    }
}

struct span direct_response_ready(const struct conn *c)
{
    if (c->pub.tls != NULL)
        return SPAN("");
    if (c->piece.span.len == 0)
        return buf_as_span(&c->direct.output);
    return leaves_alone(c) ? c->piece.span : SPAN("");
}

/* Sends one record. Its bytes count as sent when all of it has left: until then, PARTS begin with
 * them in each call. */
static ssize_t send_record(struct conn *c, const struct iovec *parts, size_t n_parts)
{
    size_t n = c->direct.sealed_bytes;

    if (n == 0) {
        char record[TLS_RECORD_BYTES];

        for (size_t i = 0; i < n_parts; i++) {
            size_t taken = num_min(parts[i].iov_len, sizeof(record) - n);

            if (taken > 0)
                memcpy(record + n, parts[i].iov_base, taken);
            n += taken;
        }
        tls_visit_encrypt(c->pub.tls, span_make(record, n));
    }

    int rc = tls_socket_flush(c->pub.tls, c->fd);

    c->direct.sealed_bytes = rc < 0 ? n : 0;
    return rc < 0 ? rc : (ssize_t)n;
}

ssize_t direct_response_send(struct conn *c)
{
    struct span end = c->piece.span.len > 0 ? piece_end(c) : SPAN("");
    struct iovec parts[] = {{c->direct.output.ptr, c->direct.output.len},
                            {(void *)(uintptr_t)c->piece.span.ptr, c->piece.span.len},
                            {(void *)(uintptr_t)end.ptr, end.len}};

    if (c->pub.tls != NULL)
        return send_record(c, parts, CP_COUNT(parts));

    struct msghdr message = {.msg_iov = parts, .msg_iovlen = CP_COUNT(parts)};
    ssize_t n = sendmsg(c->pub.fd, &message, MSG_NOSIGNAL | MSG_DONTWAIT);

    return n < 0 ? -errno : n;
}

bool direct_response_sent(struct conn *c, size_t sent)
{
    struct buf *out = &c->direct.output;

    c->sent_bytes += sent;
    c->pub.moved_s = c->loop->pub.now_s;
    if (sent < out->len) {
        out->len -= sent;
        memmove(out->ptr, out->ptr + sent, out->len);
        return false;
    }
    sent -= out->len;
    out->len = 0;
    if (sent < c->piece.span.len) {
        c->piece.span = span_from(c->piece.span, sent);
        return false;
    }
    if (c->piece.span.len > 0) {
        if (!leaves_alone(c))
            buf_span(out, span_from(piece_end(c), sent - c->piece.span.len));
        response_release_piece(c);
    }
    if (out->len > 0)
        return false;
    if (out->cap > 0)
        return_output(c);
    return true;
}
