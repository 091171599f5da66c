/* response: what a service answers, on its way to either kind of connection. */
#include "base/mem.h"
#include "net/httpd/httpd_priv.h"

#include <microhttpd.h>
#include <time.h>

/* A stream that had room within so many passes is not held up by its client. */
#define KEEPS_UP_PASSES 2

struct httpd_bytes httpd_bytes_of(struct buf *b)
{
    struct httpd_bytes bytes = {.span = buf_as_span(b), .release = mem_free, .owner = b->ptr};

    *b = (struct buf){0};
    return bytes;
}

/* ---- the head ---- */

struct buf *httpd_headers(struct httpd_conn *conn)
{
    struct buf *headers = &conn_of(conn)->loop->headers;

    buf_clear(headers);
    return headers;
}

static struct span date_line(struct loop *w)
{
    static const char days[] = "SunMonTueWedThuFriSat";
    static const char months[] = "JanFebMarAprMayJunJulAugSepOctNovDec";
    time_t now = time(NULL);
    struct tm t;

    if (now != w->date_s && gmtime_r(&now, &t) != NULL) {
        w->date_s = now;
        buf_clear(&w->date);
        buf_printf(&w->date, "Date: %.3s, %02d %.3s %04d %02d:%02d:%02d GMT\r\n",
                   days + 3 * t.tm_wday, t.tm_mday, months + 3 * t.tm_mon, t.tm_year + 1900,
                   t.tm_hour, t.tm_min, t.tm_sec);
    }
    return buf_as_span(&w->date);
}

static struct span status_line(struct loop *w, int status)
{
    if (status != w->status) {
        w->status = status;
        buf_clear(&w->status_line);
        buf_u64(&w->status_line, (uint64_t)status);
        buf_char(&w->status_line, ' ');
        buf_span(&w->status_line, span_of(MHD_get_reason_phrase_for((unsigned)status)));
        buf_lit(&w->status_line, "\r\n");
    }
    return buf_as_span(&w->status_line);
}

static bool status_has_body(int status)
{
    return status != MHD_HTTP_NO_CONTENT && status != MHD_HTTP_NOT_MODIFIED;
}

void response_add_head(struct buf *out, const struct conn *c, const struct httpd_response *r,
                       uint64_t length)
{
    buf_span(out, c->http10 ? SPAN("HTTP/1.0 ") : SPAN("HTTP/1.1 "));
    buf_span(out, status_line(c->loop, r->status));
    if (c->closes)
        buf_lit(out, "Connection: close\r\n");
    else if (c->http10)
        buf_lit(out, "Connection: Keep-Alive\r\n");
    buf_span(out, buf_as_span(r->headers));
    if (c->chunked) {
        buf_lit(out, "Transfer-Encoding: chunked\r\n");
    } else if (length != HTTPD_LENGTH_UNKNOWN && status_has_body(r->status)) {
        buf_lit(out, "Content-Length: ");
        buf_u64(out, length);
        buf_lit(out, "\r\n");
    }
    buf_lit(out, "\r\n");
}

/* ---- refusals ---- */

/* libmicrohttpd takes no response in the middle of a request, or if its buffer is full. So TEXT is
 * sent past it, as much as the socket takes, and freed. */
static void send_last_words(struct conn *c, struct buf *text)
{
    if (c->pub.tls != NULL && c->tunnel == NULL) {
        tls_visit_encrypt(c->pub.tls, buf_as_span(text));
        tls_socket_bye(c->pub.tls, c->fd);
    } else {
        (void)!send(c->fd, text->ptr, text->len, MSG_DONTWAIT | MSG_NOSIGNAL);
    }
    shutdown(c->fd, SHUT_WR);
    c->aborted = c->lingers = true;
    buf_fini(text);
}

void httpd_refuse(struct httpd_conn *conn, int status, const char *reason)
{
    struct conn *c = conn_of(conn);
    const char *phrase = status == MHD_HTTP_CONTENT_TOO_LARGE
                             ? "Request Entity Too Large" /* Go's words, here and below */
                             : MHD_get_reason_phrase_for((unsigned)status);
    struct buf out = {0};

    buf_printf(&out,
               "HTTP/1.1 %d %s\r\nContent-Type: text/plain; charset=utf-8\r\n"
               "Connection: close\r\n\r\n",
               status, phrase);
    if (status == MHD_HTTP_NOT_IMPLEMENTED)
        buf_lit(&out, "Unsupported transfer encoding");
    else
        buf_printf(&out, "%d %s%s", status, phrase, reason);
    if (status == MHD_HTTP_URI_TOO_LONG || status == MHD_HTTP_REQUEST_HEADER_FIELDS_TOO_LARGE)
        buf_printf(&out,
                   ": request line and headers may have %zu bytes together (--max-head-bytes). A "
                   "value goes into the body: curl -X PUT URL -d value=...\n",
                   c->loop->server->conf.head_bytes);
    conn->refusal = status;
    send_last_words(c, &out);
}

static void respond_early(struct conn *c, const struct httpd_response *r, uint64_t length)
{
    struct buf out = {0};

    c->closes = true;
    c->chunked = false;
    response_add_head(&out, c, r, length);
    buf_span(&out, c->piece.span);
    send_last_words(c, &out);
}

/* ---- the body ---- */

static void begin(struct conn *c, const struct httpd_response *r, uint64_t length)
{
    struct loop *w = c->loop;
    bool has_body = !c->is_head && status_has_body(r->status);

    if (c->aborted)
        return;
    if (!r->has_date)
        buf_span(r->headers, date_line(w));
    if (!status_has_body(r->status))
        length = 0;
    if (!has_body) {
        response_release_piece(c);
        c->next = HTTPD_END;
    }
    if (c->pub.stage == HTTPD_BODY) {
        respond_early(c, r, length);
        return;
    }
    CP_ASSERT(c->pub.stage == HTTPD_WAITING);
    /* No word of chunks for HEAD: libmicrohttpd 0.9.75 would send the final one. */
    c->chunked = has_body && !c->http10 && (r->chunked || length == HTTPD_LENGTH_UNKNOWN);
    c->closes = c->closes || w->pub.draining || (length == HTTPD_LENGTH_UNKNOWN && !c->chunked);
    c->live = r->live;
    c->idle = false;
    c->sent_bytes = 0;
    c->asked_pass = w->passes;
    c->pub.stage = HTTPD_RESPONDING;
    c->pub.since_s = c->pub.moved_s = w->pub.now_s;
    c->ops->respond(c, r, length);
}

void httpd_respond(struct httpd_conn *conn, const struct httpd_response *r, struct httpd_bytes body)
{
    struct conn *c = conn_of(conn);

    c->piece = body;
    c->next = HTTPD_END;
    begin(c, r, body.span.len);
}

void httpd_stream(struct httpd_conn *conn, const struct httpd_response *r, uint64_t length)
{
    struct conn *c = conn_of(conn);

    c->next = HTTPD_MORE;
    begin(c, r, length);
    if (r->live)
        buf_fini(&c->head);
}

void httpd_stream_wake(struct httpd_conn *conn)
{
    struct conn *c = conn_of(conn);

    if (conn->stage != HTTPD_RESPONDING || c->next != HTTPD_WAIT)
        return;
    c->next = HTTPD_MORE;
    if (!c->idle)
        return;
    c->idle = false;
    c->asked_pass = c->loop->passes;
    conn->moved_s = c->loop->pub.now_s;
    c->ops->wake(c);
}

bool httpd_stream_is_stalled(struct httpd_conn *conn)
{
    const struct conn *c = conn_of(conn);

    return response_has_unsent(c) && c->loop->passes - c->asked_pass > KEEPS_UP_PASSES;
}
