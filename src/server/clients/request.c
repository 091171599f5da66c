/* request: the life of a request, from its head to its end. */
#include "server/clients/request.h"

#include "base/mem.h"
#include "data/auth/basic.h"
#include "server/clients/client_watch.h"
#include "server/clients/reply.h"
#include "server/clients/reply_stream.h"
#include "server/clients/request_head.h"
#include "server/clients/request_log.h"

#include <linux/sockios.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#define KEEP_BYTES 1024 /* a buffer up to this size stays with an idle connection */

#define TO(state) (1u << REQUEST_##state)
static const unsigned successors[REQUEST_STATES] = {
    [REQUEST_IDLE] = TO(BODY) | TO(REPLYING) | TO(IDLE),
    [REQUEST_BODY] =
        TO(REPLYING) | TO(PROVING) | TO(WRITING) | TO(READING) | TO(OPENING) | TO(IDLE),
    [REQUEST_PROVING] = TO(PROVED),
    [REQUEST_PROVED] =
        TO(REPLYING) | TO(PROVING) | TO(WRITING) | TO(READING) | TO(OPENING) | TO(IDLE),
    [REQUEST_WRITING] = TO(WRITTEN),
    [REQUEST_WRITTEN] = TO(REPLYING) | TO(IDLE),
    [REQUEST_READING] = TO(READ),
    [REQUEST_READ] = TO(REPLYING) | TO(PROVING) | TO(OPENING) | TO(IDLE),
    [REQUEST_OPENING] = TO(OPENED) | TO(GONE),
    [REQUEST_OPENED] = TO(STREAMING) | TO(REPLYING) | TO(GONE) | TO(IDLE),
    [REQUEST_STREAMING] = TO(IDLE),
    [REQUEST_REPLYING] = TO(IDLE),
    [REQUEST_GONE] = TO(IDLE),
};

static struct request *of(struct httpd_conn *conn)
{
    return CP_CONTAINER_OF(conn, struct request, conn);
}

static bool is_replying(enum request_state s)
{
    return s == REQUEST_REPLYING || s == REQUEST_STREAMING;
}

void request_move(struct request *k, enum request_state to)
{
    CP_ASSERT((successors[k->state] >> to & 1) != 0);
    if (is_replying(k->state))
        worker_of(k)->replying--;
    if (is_replying(to))
        worker_of(k)->replying++;
    if (to != REQUEST_BODY)
        k->conn.since_s = worker_of(k)->loop.now_s;
    k->state = to;
}

/* False when K has none. */
static bool leave_watch(struct request *k)
{
    if (k->state != REQUEST_OPENING && k->state != REQUEST_OPENED && k->state != REQUEST_STREAMING)
        return false;
    if (k->watch != NULL)
        client_watch_let_go(k->watch);
    if (k->state != REQUEST_STREAMING)
        request_move(k, REQUEST_GONE);
    httpd_resume(&k->conn);
    return true;
}

static void abandon_read(struct request *k)
{
    if (k->state == REQUEST_READING)
        atomic_store(&k->read->abandoned, true);
}

bool request_on_hangup(struct httpd_conn *conn)
{
    abandon_read(of(conn));
    return leave_watch(of(conn));
}

void request_drain(struct request *k)
{
    abandon_read(k);
    if (k->state == REQUEST_STREAMING && k->watch != NULL)
        client_watch_drain(k->watch);
    else if (!leave_watch(k) && k->conn.stage == HTTPD_IDLE && !httpd_is_new(&k->conn))
        httpd_end_input(&k->conn);
}

static bool sends_pieces(const struct request *k)
{
    return k->listing != NULL || k->piece.len > 0;
}

static void cut_pieces(struct request *k)
{
    reply_stream_end(k);
    k->listing_cut = true;
    shutdown(k->conn.fd, SHUT_RDWR);
}

void request_cut(struct request *k)
{
    if (k->watch != NULL) {
        (void)leave_watch(k);
        shutdown(k->conn.fd, SHUT_RDWR);
    }
    if (k->listing != NULL)
        cut_pieces(k);
}

/* Bytes of the pieces that the client has, as far as the kernel knows. */
static uint64_t received(const struct request *k)
{
    int queued = 0;

    if (ioctl(k->conn.fd, SIOCOUTQ, &queued) < 0 || (uint64_t)queued > k->listed)
        return k->listed;
    return k->listed - (uint64_t)queued;
}

void request_on_second(struct httpd_conn *conn)
{
    struct request *k = of(conn);
    uint64_t patience_s = worker_of(k)->server->conf.idle_timeout_s;
    uint64_t passed_s = conn->worker->now_s - conn->since_s;

    if (passed_s <= patience_s)
        return;
    switch (k->state) {
    case REQUEST_IDLE: /* a head in pieces, or nothing at all */
        httpd_end_input(conn);
        break;
    case REQUEST_BODY:
        if (passed_s - patience_s > k->conn.body_bytes / LIMIT_RATE)
            httpd_end_input(conn);
        break;
    case REQUEST_REPLYING:
        if (sends_pieces(k) && passed_s - patience_s > received(k) / LIMIT_RATE)
            cut_pieces(k);
        break;
    default:
        break;
    }
}

enum MHD_Result request_on_head(struct httpd_conn *conn, const char *method, const char *version)
{
    struct request *k = of(conn);
    uint64_t length;
    struct request_refusal no = request_head_check(k, method, version, &length);

    if (no.status != 0 && conn->direct) {
        k->path_query = (struct span){0}; /* it is freed with the target */
        return MHD_NO;                    /* libmicrohttpd decides */
    }
    if (no.status != 0) {
        k->conn.lingers = true;
        return no.too_long ? reply_overlong(k, no.status) : reply_bare(k, no.status, no.text);
    }
    request_move(k, REQUEST_BODY);
    if (length <= LIMIT_DRAIN_BYTES)
        return MHD_YES;
    /* More than would be read off: answered now, which closes the connection. */
    k->too_large = k->conn.lingers = true;
    return request_handle(k);
}

bool request_count_bytes(struct request *k, size_t *counted, size_t now)
{
    struct http_server *s = worker_of(k)->server;
    size_t more = now - *counted; /* or, by wrapping round, less */
    size_t others = atomic_fetch_add_explicit(&s->bodies, more, memory_order_relaxed) - *counted;

    *counted = now;
    return others == 0 || others + now <= s->conf.bodies_bytes; /* one is always possible */
}

/* Frees the body, in which there may be a password. */
static void drop_body(struct request *k)
{
    (void)request_count_bytes(k, &k->body_counted, 0);
    if (span_starts(k->path_query, SPAN("/v2/auth")))
        basic_wipe(&k->body);
    buf_shrink(&k->body, KEEP_BYTES);
}

enum MHD_Result request_on_body(struct httpd_conn *conn, struct span bytes)
{
    struct request *k = of(conn);

    if (k->conn.body_bytes > LIMIT_DRAIN_BYTES)
        return reply_to_endless(k);
    if (k->method != V2_M_PUT && k->method != V2_M_POST && k->method != V2_M_PATCH)
        return MHD_YES; /* read off and forgotten */
    if (k->conn.body_bytes > LIMIT_FORM_BYTES) {
        k->too_large = true;
        drop_body(k);
        return MHD_YES;
    }
    if (k->crowded_out)
        return MHD_YES;
    buf_span(&k->body, bytes);
    if (k->body.len > worker_of(k)->server->small_bytes &&
        !request_count_bytes(k, &k->body_counted, k->body.len)) {
        k->crowded_out = true;
        drop_body(k);
    }
    return MHD_YES;
}

void request_on_done(struct httpd_conn *conn)
{
    struct request *k = of(conn);

    if (k->watch != NULL)
        client_watch_let_go(k->watch);
    if (k->listing != NULL || k->piece.cap > 0)
        reply_stream_end(k);
    request_forget(k);
    k->hangup_looked_for = false;
    request_log_end(k);
    k->status = 0;
    drop_body(k);
    (void)request_count_bytes(k, &k->reply_counted, 0);
    k->path_query = (struct span){0};
    k->too_large = k->crowded_out = k->refused = k->listing_cut = false;
    k->counted = COUNTED_NOT;
    k->content_type = k->origin = k->authorization = (struct span){0};
    k->if_match = k->if_none_match = k->accept = k->last_event_id = (struct span){0};
    request_move(k, REQUEST_IDLE);
}

void request_on_close(struct httpd_conn *conn)
{
    struct request *k = of(conn);

    buf_fini(&k->body);
    buf_fini(&k->piece);
}
