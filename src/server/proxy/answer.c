#include "server/proxy/answer.h"

#include "base/num.h"
#include "base/proto/limits.h"
#include "server/proxy/request_head.h"

#include <strings.h>

#define BUFFER_BYTES 65536 /* then the member has to wait */
#define BLOCK_BYTES  16384 /* of libmicrohttpd, for a body of known length */
#define WATCH_BLOCK  1024  /* a chunk may be as large as the connection's memory */

/* ---- from the member ---- */

static size_t on_header(char *bytes, size_t size, size_t n, void *ctx)
{
    struct exchange *x = ctx;
    struct span line = span_make(bytes, size * n);
    long status = 0;

    if (x->head_is_whole)
        return line.len; /* behind the body */
    if (span_starts(line, SPAN("HTTP/"))) {
        buf_clear(&x->head);
        return line.len;
    }
    if (x->head.len + line.len > LIMIT_HEAD_BYTES_MAX)
        return 0;
    buf_span(&x->head, line);
    curl_easy_getinfo(x->call.easy, CURLINFO_RESPONSE_CODE, &status);
    if (status < 200 || (!span_eq(line, SPAN("\r\n")) && !span_eq(line, SPAN("\n"))))
        return line.len;
    x->head_is_whole = true;
    x->state = EXCHANGE_HEAD;
    httpd_resume(&x->conn);
    return line.len;
}

static size_t on_body(char *bytes, size_t size, size_t n, void *ctx)
{
    struct exchange *x = ctx;

    if (x->pieces.len > 0 && x->pieces.len + size * n > BUFFER_BYTES) {
        x->paused = true;
        httpd_resume(&x->conn); /* it may be waiting for the end of a line */
        return CURL_WRITEFUNC_PAUSE;
    }
    buf_add(&x->pieces, bytes, size * n);
    httpd_resume(&x->conn);
    return size * n;
}

static void on_done(struct call *c)
{
    CURLcode rc = c->result;
    struct exchange *x = CP_CONTAINER_OF(c, struct exchange, call);

    if (!x->head_is_whole) {
        exchange_failed(x, rc != CURLE_OK ? rc : CURLE_GOT_NOTHING);
        return;
    }
    x->ended = true;
    x->outcome = rc;
    httpd_resume(&x->conn);
}

void answer_begin(struct exchange *x, struct calls *calls)
{
    CURL *easy = x->call.easy;

    buf_clear(&x->head);
    curl_easy_setopt(easy, CURLOPT_HEADERFUNCTION, on_header);
    curl_easy_setopt(easy, CURLOPT_HEADERDATA, x);
    curl_easy_setopt(easy, CURLOPT_WRITEFUNCTION, on_body);
    curl_easy_setopt(easy, CURLOPT_WRITEDATA, x);
    calls_begin(calls, &x->call, on_done);
}

/* ---- to the client ---- */

/* A watch whose member has gone ends as if its time were over, and the client asks again. But half
 * an event, or a part of anything else, must not look whole. */
static ssize_t end_of_body(struct exchange *x)
{
    bool whole = x->outcome == CURLE_OK || (x->is_watch && (x->last == 0 || x->last == '\n'));

    httpd_response_ends(&x->conn, x->http10 || !whole);
    return whole ? MHD_CONTENT_READER_END_OF_STREAM : MHD_CONTENT_READER_END_WITH_ERROR;
}

/* How much of the buffer can go now: whole lines of a watch, as members send them. */
static size_t ready_bytes(const struct exchange *x)
{
    size_t n = x->pieces.len - x->sent;

    if (!x->is_watch || n == 0)
        return n;

    const char *from = x->pieces.ptr + x->sent;
    const char *end = x->event_a_chunk ? memchr(from, '\n', n) : memrchr(from, '\n', n);

    if (end != NULL)
        return (size_t)(end - from) + 1;
    return !x->paused && !x->ended ? 0 : n;
}

static ssize_t read_body(void *ctx, uint64_t pos, char *out, size_t max)
{
    struct exchange *x = ctx;

    (void)pos;
    if (x->sent == x->pieces.len) {
        buf_fini(&x->pieces);
        x->sent = 0;
        if (x->paused) {
            x->paused = false;
            (void)curl_easy_pause(x->call.easy, CURLPAUSE_CONT); /* may call on_body */
        }
    }

    size_t n = ready_bytes(x);

    if (n == 0 && x->ended)
        return end_of_body(x);
    if (n == 0) {
        httpd_suspend(&x->conn);
        return 0;
    }
    if (n > max)
        n = max;
    memcpy(out, x->pieces.ptr + x->sent, n);
    x->sent += n;
    x->last = out[n - 1];
    return (ssize_t)n;
}

/* The next line of the head; false: there is none. */
static bool next_header(struct span *rest, struct span *name, struct span *value)
{
    while (rest->len > 0) {
        const char *end = memchr(rest->ptr, '\n', rest->len);
        size_t len = end != NULL ? (size_t)(end - rest->ptr) : rest->len;
        struct span line = span_make(rest->ptr, len);
        const char *colon = len > 0 ? memchr(line.ptr, ':', len) : NULL;

        *rest = span_from(*rest, end != NULL ? len + 1 : len);
        if (colon == NULL)
            continue;
        *name = span_make(line.ptr, (size_t)(colon - line.ptr));
        *value = span_from(line, name->len + 1);
        while (value->len > 0 && (value->ptr[0] == ' ' || value->ptr[0] == '\t'))
            *value = span_from(*value, 1);
        while (value->len > 0 && strchr(" \t\r", value->ptr[value->len - 1]) != NULL)
            value->len--;
        return true;
    }
    return false;
}

/* Adds the headers of X to R, if there is one; gives the length of the body. */
static uint64_t take_headers(struct exchange *x, struct MHD_Response *r)
{
    struct span rest = buf_as_span(&x->head), name, value;
    uint64_t length = MHD_SIZE_UNKNOWN;

    while (next_header(&rest, &name, &value)) {
        struct buf n = {0}, v = {0};

        if (name.len == 14 && strncasecmp(name.ptr, "Content-Length", 14) == 0) {
            if (!num_u64(value, &length))
                length = MHD_SIZE_UNKNOWN;
            continue;
        }
        if (r == NULL || request_head_is_hop(name))
            continue;
        buf_span(&n, name);
        buf_span(&v, value);
        (void)MHD_add_response_header(r, buf_cstr(&n), buf_cstr(&v));
        buf_fini(&n);
        buf_fini(&v);
    }
    return length;
}

enum MHD_Result answer_send(struct exchange *x)
{
    bool is_head = strcmp(x->method, "HEAD") == 0;
    uint64_t length = take_headers(x, NULL);
    long status = 0;

    curl_easy_getinfo(x->call.easy, CURLINFO_RESPONSE_CODE, &status);
    if (status == MHD_HTTP_NO_CONTENT || status == MHD_HTTP_NOT_MODIFIED)
        length = 0;

    struct MHD_Response *r = MHD_create_response_from_callback(
        length, length == MHD_SIZE_UNKNOWN ? WATCH_BLOCK : BLOCK_BYTES, read_body, x, NULL);

    if (r == NULL)
        return MHD_NO;
    (void)take_headers(x, r);
    /* No word of chunks, for libmicrohttpd 0.9.75 would send the final one: the connection ends. */
    if (is_head && length == MHD_SIZE_UNKNOWN && !x->http10)
        (void)MHD_set_response_options(r, MHD_RF_HTTP_1_0_COMPATIBLE_STRICT, MHD_RO_END);
    if (x->http10)
        (void)MHD_set_response_options(r, MHD_RF_HTTP_1_0_SERVER, MHD_RO_END);
    x->state = EXCHANGE_SENDING;

    enum MHD_Result rc = MHD_queue_response(x->conn.mhd, (unsigned)status, r);

    MHD_destroy_response(r);
    return rc;
}
