/* reply: see reply.h. */
#include "server/clients/reply.h"

#include "api/watch/watch_lines.h"
#include "base/mem.h"
#include "server/clients/cors.h"
#include "server/clients/reply_stream.h"
#include "server/clients/request_log.h"
#include "server/clients/watch_reply.h"

#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>

#define CHUNK_ABOVE 2048 /* Go's server buffers that much before it begins to write chunks */

void reply_date(char out[DATE_BYTES], time_t now)
{
    static const char days[] = "SunMonTueWedThuFriSat";
    static const char months[] = "JanFebMarAprMayJunJulAugSepOctNovDec";
    struct tm t;

    gmtime_r(&now, &t);
    snprintf(out, DATE_BYTES, "%.3s, %02u %.3s %04u %02u:%02u:%02u GMT", days + 3 * t.tm_wday,
             (unsigned)t.tm_mday % 100, months + 3 * t.tm_mon, (unsigned)(t.tm_year + 1900) % 10000,
             (unsigned)t.tm_hour % 100, (unsigned)t.tm_min % 100, (unsigned)t.tm_sec % 100);
}

/* NAME ends with ": ". */
static void add(struct buf *h, struct span name, struct span value)
{
    buf_span(h, name);
    buf_span(h, value);
    buf_lit(h, "\r\n");
}

static void add_u64(struct buf *h, struct span name, uint64_t v)
{
    buf_span(h, name);
    buf_u64(h, v);
    buf_lit(h, "\r\n");
}

static const char *type_text(enum api_type type)
{
    switch (type) {
    case API_TYPE_JSON:
        return "application/json";
    case API_TYPE_JSON_UTF8:
        return "application/json; charset=utf-8";
    case API_TYPE_NDJSON:
        return "application/x-ndjson";
    case API_TYPE_EVENTS:
        return "text/event-stream";
    case API_TYPE_TEXT:
    case API_TYPE_TEXT_NOSNIFF:
    case API_TYPE_VALUE:
        return "text/plain; charset=utf-8";
    case API_TYPE_HTML:
    case API_TYPE_PAGE:
        return "text/html; charset=utf-8";
    case API_TYPE_METRICS:
        return "text/plain; version=0.0.4; charset=utf-8";
    case API_TYPE_PAGE_STYLE:
        return "text/css; charset=utf-8";
    case API_TYPE_PAGE_SCRIPT:
        return "text/javascript; charset=utf-8";
    case API_TYPE_PAGE_IMAGE:
        return "image/svg+xml";
    case API_TYPE_NONE:
        break;
    }
    return NULL;
}

/* MORE: of methods and headers that v2 does not have, too. TAGGED: there is an ETag, which pages
 * cannot read unless they are allowed to. */
static void add_cors(struct buf *h, struct span origin, bool more, bool tagged)
{
    add(h, SPAN("Access-Control-Allow-Headers: "),
        more ? SPAN("accept, content-type, authorization, if-match, if-none-match")
             : SPAN("accept, content-type, authorization"));
    add(h, SPAN("Access-Control-Allow-Methods: "),
        more ? SPAN("POST, GET, OPTIONS, PUT, DELETE, PATCH")
             : SPAN("POST, GET, OPTIONS, PUT, DELETE"));
    add(h, SPAN("Access-Control-Allow-Origin: "), origin);
    if (tagged)
        add(h, SPAN("Access-Control-Expose-Headers: "), SPAN("ETag, X-Etcd-Index"));
}

/* The page shows what strangers have written: it runs its own script only, and nobody may frame it.
 */
static void add_page_headers(struct buf *h)
{
    add(h, SPAN("Cache-Control: "), SPAN("no-cache"));
    add(h, SPAN("Content-Security-Policy: "),
        SPAN("default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; "
             "connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; "
             "require-trusted-types-for 'script'; trusted-types 'none'"));
    add(h, SPAN("Referrer-Policy: "), SPAN("no-referrer"));
    add(h, SPAN("X-Content-Type-Options: "), SPAN("nosniff"));
}

/* Go's order: by name, then Date. */
static struct httpd_response head_of(struct request *k, const struct api_reply *r)
{
    const struct worker *w = worker_of(k);
    struct buf *h = httpd_headers(&k->conn);
    const char *type = type_text(r->type);
    struct span origin = cors_allow_origin(w->server->conf.cors, k->origin);

    if (origin.ptr != NULL && r->status != MHD_HTTP_MISDIRECTED_REQUEST)
        add_cors(h, origin, k->asks_more, r->has_etag);
    if (r->allow != NULL)
        add(h, SPAN("Allow: "), span_of(r->allow));
    if (type != NULL)
        add(h, SPAN("Content-Type: "), span_of(type));
    if (r->live) {
        add(h, SPAN("Cache-Control: "), SPAN("no-store"));
        add(h, SPAN("X-Accel-Buffering: "), SPAN("no"));
    }
    if (r->location.len > 0)
        add(h, SPAN("Location: "), buf_as_span(&r->location));
    if (r->retry_after)
        add(h, SPAN("Retry-After: "), SPAN("1"));
    if (r->warning != NULL)
        add(h, SPAN("Warning: "), span_of(r->warning));
    if (r->type == API_TYPE_TEXT_NOSNIFF || r->type == API_TYPE_VALUE)
        add(h, SPAN("X-Content-Type-Options: "), SPAN("nosniff"));
    if (r->type == API_TYPE_VALUE)
        add(h, SPAN("Content-Security-Policy: "), SPAN("sandbox"));
    if (r->type >= API_TYPE_PAGE)
        add_page_headers(h);
    if (r->cluster_id)
        add(h, SPAN("X-Etcd-Cluster-Id: "), span_of(w->server->cluster_id));
    if (r->has_etcd_index)
        add_u64(h, SPAN("X-Etcd-Index: "), r->etcd_index);
    if (r->has_raft) {
        add_u64(h, SPAN("X-Raft-Index: "), r->raft_index);
        add_u64(h, SPAN("X-Raft-Term: "), r->raft_term);
    }
    if (r->has_etag)
        buf_printf(h, "ETag: \"%llu\"\r\n", (unsigned long long)r->etag);
    add(h, SPAN("Date: "), span_of(w->date));
    return (struct httpd_response){.status = r->status, .headers = h, .http10 = k->http10};
}

/* The reply is on its way. */
static void begin(struct request *k, int status, enum request_state to)
{
    uint64_t took_ns = k->counted != COUNTED_NOT ? clock_mono_ns(&clock_system) - k->begin_ns : 0;

    request_metrics_reply(&worker_of(k)->metrics, k->counted, status, took_ns);
    request_move(k, to);
}

static void drop_event(void *event)
{
    event_unref(event);
}

/* Takes what R owns. */
static enum MHD_Result send_in_memory(struct request *k, const struct httpd_response *head,
                                      struct api_reply *r)
{
    enum MHD_Result rc;

    if (r->event != NULL) {
        rc = httpd_respond(&k->conn, head, event_json(r->event), drop_event, r->event);
        r->event = NULL;
    } else if (r->body.len > 0) {
        rc = httpd_respond(&k->conn, head, buf_as_span(&r->body), mem_free, r->body.ptr);
        r->body = (struct buf){0};
    } else {
        rc = httpd_respond(&k->conn, head, r->fixed, NULL, NULL);
    }
    api_reply_fini(r);
    return rc;
}

/* The target of a redirect is written into what the request's head has left of the buffer, where
 * its escapes may be three times as long. */
static void check_location(const struct request *k, struct api_reply *r)
{
    size_t room = worker_of(k)->server->conf.head_bytes - k->head_bytes + LIMIT_HEAD_ROOM / 2;

    if (r->location.len <= room)
        return;
    api_reply_fini(r);
    r->status = MHD_HTTP_URI_TOO_LONG;
    r->type = API_TYPE_TEXT_NOSNIFF;
    r->fixed = SPAN("Request URI Too Long\n");
}

static size_t length_of(const struct api_reply *r)
{
    return r->event != NULL ? event_json(r->event).len : r->body.len;
}

/* What a slow client keeps here must not grow with the number of such clients. */
static void check_room(struct request *k, struct api_reply *r)
{
    size_t n = length_of(r);

    if (n <= worker_of(k)->server->small_bytes || request_count_bytes(k, &k->reply_counted, n) ||
        r->event != NULL || r->changed)
        return;
    (void)request_count_bytes(k, &k->reply_counted, 0);
    api_reply_fini(r);
    api_error(r, V2_RAFT_INTERNAL, SPAN("etcdserver: too many requests"), 0);
    reply_try_later(r);
}

static enum MHD_Result send_body(struct request *k, struct api_reply *r, size_t chunk_above)
{
    check_location(k, r);
    check_room(k, r);
    if (k->method != V2_M_HEAD && length_of(r) > LIMIT_BODY_SMALL_BYTES)
        return reply_stream_large(k, r);

    request_log_reply(k, r);

    struct httpd_response head = head_of(k, r);

    /* Never for HEAD: libmicrohttpd 0.9.75 would send the final chunk. */
    head.chunked = length_of(r) + r->fixed.len > chunk_above && k->method != V2_M_HEAD &&
                   !reply_has_length(k, r);
    begin(k, r->status, REQUEST_REPLYING);
    return send_in_memory(k, &head, r);
}

enum MHD_Result reply_send(struct request *k, struct api_reply *r)
{
    /* A browser would give up for good after another status than 200. */
    if (r->status >= MHD_HTTP_INTERNAL_SERVER_ERROR && watch_reply_takes_events(k))
        watch_lines_frame_reply(r);
    return send_body(k, r, CHUNK_ABOVE);
}

enum MHD_Result reply_send_chunked(struct request *k, struct api_reply *r)
{
    return send_body(k, r, 0);
}

enum MHD_Result reply_send_pieces(struct request *k, struct api_reply *r, uint64_t length,
                                  MHD_ContentReaderCallback read, size_t block,
                                  enum request_state to)
{
    request_log_reply(k, r);

    struct httpd_response head = head_of(k, r);

    /* No word of chunks, for libmicrohttpd 0.9.75 would send the final one: the connection ends. */
    head.ends = k->method == V2_M_HEAD && !k->http10;
    begin(k, r->status, to);
    api_reply_fini(r);
    return httpd_respond_pieces(&k->conn, &head, length, read, block, k);
}

static ssize_t read_text(void *text, uint64_t pos, char *out, size_t max)
{
    size_t len = strlen(text), n = pos < len ? len - (size_t)pos : 0;

    if (n == 0)
        return MHD_CONTENT_READER_END_OF_STREAM;
    if (n > max)
        n = max;
    memcpy(out, (const char *)text + pos, n);
    return (ssize_t)n;
}

enum MHD_Result reply_overlong(struct request *k, int status)
{
    char text[256];

    snprintf(text, sizeof(text),
             ": request line and headers may have %u bytes together (--max-head-bytes). A value "
             "goes into the body: curl -X PUT URL -d value=...\n",
             worker_of(k)->server->conf.head_bytes);
    httpd_refuse_past(&k->conn,
                      status == MHD_HTTP_URI_TOO_LONG ? "414 URI Too Long"
                                                      : "431 Request Header Fields Too Large",
                      text);
    return MHD_NO;
}

enum MHD_Result reply_to_endless(struct request *k)
{
    bool is_form = (k->method == V2_M_PUT || k->method == V2_M_POST) &&
                   span_starts(k->path_query, SPAN("/v2/keys"));
    struct api_reply r = {0};
    struct buf out = {0};

    if (!is_form) {
        request_metrics_reply(&worker_of(k)->metrics, COUNTED_NOT, MHD_HTTP_CONTENT_TOO_LARGE, 0);
        httpd_refuse_past(&k->conn, "413 Request Entity Too Large", "");
        return MHD_NO;
    }
    api_error(&r, V2_INVALID_FORM, SPAN("http: POST too large"), 0);
    request_log_reply(k, &r);
    request_metrics_reply(&worker_of(k)->metrics, COUNTED_NOT, r.status, 0);
    buf_printf(&out,
               "HTTP/1.1 400 Bad Request\r\nContent-Type: application/json\r\n"
               "X-Etcd-Cluster-Id: %s\r\nX-Etcd-Index: 0\r\nDate: %s\r\n"
               "Content-Length: %zu\r\nConnection: close\r\n\r\n",
               worker_of(k)->server->cluster_id, worker_of(k)->date, r.body.len);
    buf_span(&out, buf_as_span(&r.body));
    api_reply_fini(&r);
    httpd_send_past(&k->conn, buf_as_span(&out));
    buf_fini(&out);
    return MHD_NO;
}

enum MHD_Result reply_bare(struct request *k, int status, const char *text)
{
    struct httpd_response head = {.status = status, .headers = httpd_headers(&k->conn)};

    begin(k, status, REQUEST_REPLYING);
    if (text == NULL) {
        add(head.headers, SPAN("Date: "), span_of(worker_of(k)->date));
        return httpd_respond(&k->conn, &head, SPAN(""), NULL, NULL);
    }
    /* A body of unknown length to a client of 1.0: head, text, end of the connection. */
    head.ends = true;
    add(head.headers, SPAN("Content-Type: "), SPAN("text/plain; charset=utf-8"));
    return httpd_respond_pieces(&k->conn, &head, MHD_SIZE_UNKNOWN, read_text, 64,
                                (void *)(uintptr_t)text);
}

void reply_try_later(struct api_reply *r)
{
    r->status = MHD_HTTP_SERVICE_UNAVAILABLE;
    r->retry_after = true;
}

enum MHD_Result reply_raft_error(struct request *k, const char *cause)
{
    struct api_reply r = {0};

    api_error(&r, V2_RAFT_INTERNAL, span_of(cause), 0);
    return reply_send(k, &r);
}

enum MHD_Result reply_too_many(struct request *k, const char *cause)
{
    struct api_reply r = {0};

    api_error(&r, V2_RAFT_INTERNAL, span_of(cause), 0);
    reply_try_later(&r);
    return reply_send(k, &r);
}
