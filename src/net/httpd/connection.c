/* What both kinds of connection share: the steps of a request, and the time limits. */
#include "base/mem.h"
#include "base/num.h"
#include "net/httpd/httpd_priv.h"

#include <linux/sockios.h>
#include <sys/ioctl.h>

/* So long, a stopping server waits for a client that has just connected, and again for one that has
 * just gone on with its handshake: its request follows at once. */
#define NEW_MS 250

struct conn *conn_new(struct loop *w, int fd, const union address *from)
{
    struct conn *c = mem_zalloc(offsetof(struct conn, pub) + w->service->conn_bytes);

    c->loop = w;
    c->from = *from;
    c->came_ms = worker_now_ms(w);
    c->pub.worker = &w->pub;
    c->fd = c->pub.fd = fd;
    c->pub.since_s = w->pub.now_s;
    list_init(&c->pub.place);
    return c;
}

void conn_free(struct conn *c)
{
    CP_ASSERT(c->pub.stage == HTTPD_IDLE);
    buf_fini(&c->head);
    list_del(&c->pub.place);
    mem_free(c);
}

bool conn_watch(struct conn *c, uint32_t events)
{
    struct epoll_event ev = {.events = events, .data.ptr = &c->event};

    c->watched = epoll_ctl(c->loop->epoll_fd, EPOLL_CTL_ADD, c->fd, &ev) == 0;
    return c->watched;
}

void conn_unwatch(struct conn *c)
{
    if (c->watched)
        (void)epoll_ctl(c->loop->epoll_fd, EPOLL_CTL_DEL, c->fd, NULL);
    c->watched = false;
}

bool conn_is_new_since(const struct loop *w, uint64_t came_ms)
{
    return worker_now_ms(w) - came_ms <= NEW_MS;
}

bool conn_is_new(const struct conn *c)
{
    return !c->had_request && conn_is_new_since(c->loop, c->came_ms);
}

/* Closing it now might take answers from the client that it has not read yet: for what it sends, or
 * has sent, behind them is answered with a reset. */
bool conn_would_reset(const struct conn *c)
{
    /* After httpd_close, reading the rest would leave a blocked sender without a reset. */
    if (c->aborted && !c->lingers)
        return false;
    return c->lingers || socket_is_busy(c->pub.fd);
}

const struct sockaddr *httpd_client_address(struct httpd_conn *conn)
{
    return &conn_of(conn)->from.any;
}

void conn_end_input(struct conn *c)
{
    shutdown(c->pub.fd, SHUT_RD);
    c->ops->wake(c);
}

void httpd_close(struct httpd_conn *conn)
{
    struct conn *c = conn_of(conn);

    if (c->aborted)
        return;
    c->aborted = true;
    shutdown(conn->fd, SHUT_RDWR);
    c->ops->wake(c);
}

/* ---- the request ---- */

struct span httpd_find_header(const struct httpd_head *head, const char *name)
{
    for (size_t i = 0; i < head->n_headers; i++) {
        if (span_eq_nocase(head->headers[i].name, name))
            return head->headers[i].value;
    }
    return (struct span){0};
}

struct span httpd_path(struct span target)
{
    return span_cut(&target, '?');
}

void conn_take_head(struct conn *c, struct httpd_head *head)
{
    size_t max = c->loop->server->conf.head_bytes;

    c->pub.stage = HTTPD_BODY;
    c->pub.moved_s = c->loop->pub.now_s;
    c->http10 = head->http10;
    c->is_head = span_eq(head->method, SPAN("HEAD"));
    head->bytes = head->target.len;
    for (size_t i = 0; i < head->n_headers; i++) {
        struct span *value = &head->headers[i].value;

        head->bytes += head->headers[i].name.len + value->len + LIMIT_HEAD_COST;
        while (value->len > 0 &&
               (value->ptr[value->len - 1] == ' ' || value->ptr[value->len - 1] == '\t'))
            value->len--;
    }
    if (head->bytes > max)
        httpd_refuse(&c->pub, head->target.len > max ? 414 : 431, "");
    else
        c->loop->service->on_head(&c->pub, head);
}

void conn_take_body(struct conn *c, struct span bytes)
{
    c->pub.body_bytes += bytes.len;
    c->pub.moved_s = c->loop->pub.now_s;
    c->loop->service->on_body(&c->pub, bytes);
}

void httpd_skip_body(struct httpd_conn *conn)
{
    struct conn *c = conn_of(conn);

    c->skips_body = c->closes = c->lingers = true;
}

void httpd_pause_body(struct httpd_conn *conn)
{
    conn_of(conn)->paused = true;
}

void httpd_continue_body(struct httpd_conn *conn)
{
    struct conn *c = conn_of(conn);

    if (!c->paused)
        return;
    c->paused = false;
    c->ops->wake(c);
}

static void tell_hangup(struct conn *c)
{
    if (c->pub.stage >= HTTPD_WAITING && !c->aborted && c->loop->service->on_hangup != NULL)
        c->loop->service->on_hangup(&c->pub);
}

void conn_take_end(struct conn *c)
{
    c->pub.stage = HTTPD_WAITING;
    c->paused = false;
    c->loop->service->on_end(&c->pub);
    if (c->pub.input_ended)
        tell_hangup(c);
}

void conn_input_ended(struct conn *c)
{
    if (c->pub.input_ended)
        return;
    c->pub.input_ended = true;
    tell_hangup(c);
}

void conn_request_done(struct conn *c)
{
    c->cut_short =
        c->pub.stage == HTTPD_RESPONDING && (c->next != HTTPD_END || c->piece.span.len > 0);
    response_release_piece(c);
    c->loop->service->on_done(&c->pub);
    c->had_request = true;
    buf_shrink(&c->head, CONN_KEEP_BYTES);
    c->pub.body_bytes = 0;
    c->pub.stage = HTTPD_IDLE;
    c->pub.since_s = c->loop->pub.now_s;
    /* libmicrohttpd may have missed the client's end of input. */
    if (c->pub.input_ended)
        shutdown(c->fd, SHUT_RD);
    else if (c->loop->pub.draining)
        shutdown(c->pub.fd, SHUT_RD);
}

/* ---- time limits ---- */

/* Bytes of the response that the client has, as far as the kernel knows. */
static uint64_t received_bytes(const struct conn *c)
{
    int queued = 0;

    if (ioctl(c->pub.fd, SIOCOUTQ, &queued) < 0 || (uint64_t)queued > c->sent_bytes)
        return c->sent_bytes;
    return c->sent_bytes - (uint64_t)queued;
}

static void cut_slow(struct conn *c, unsigned timeout_s)
{
    uint64_t now_s = c->loop->pub.now_s;
    uint64_t overtime_s = num_excess(now_s - c->pub.since_s, timeout_s);

    if (c->pub.stage < HTTPD_WAITING) {
        if (overtime_s > c->pub.body_bytes / LIMIT_RATE)
            conn_end_input(c);
    } else if (overtime_s > 0 && response_has_unsent(c) &&
               (now_s - c->pub.moved_s > timeout_s ||
                (!c->live && overtime_s > received_bytes(c) / LIMIT_RATE))) {
        c->pub.timed_out = true;
        httpd_close(&c->pub);
    }
}

void conn_tick(struct conn *c)
{
    struct loop *w = c->loop;

    if (c->aborted)
        return;
    c->ops->tick(c);
    if (c->paused)
        c->pub.moved_s = w->pub.now_s;
    else if (w->server->conf.idle_timeout_s > 0)
        cut_slow(c, w->server->conf.idle_timeout_s);
    if (w->service->on_second != NULL)
        w->service->on_second(&c->pub);
}
