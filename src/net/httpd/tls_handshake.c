/* tls_handshake: from the accepted socket to the end of the handshake. The client's first message
 * is only looked at: libmicrohttpd reads it. */
#include "base/mem.h"
#include "net/httpd/httpd_priv.h"

#include <errno.h>
#include <linux/sockios.h>
#include <netinet/in.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>

#define HANDSHAKE    22 /* type of a TLS record */
#define RECORD_HEAD  5
#define RECORD_BYTES (16384 + 256)

/* The words of Go's server. */
static const char not_tls[] = "HTTP/1.0 400 Bad Request\r\n\r\n"
                              "Client sent an HTTP request to an HTTPS server.\n";

static void count_failure(struct httpd_worker *w)
{
    atomic_fetch_add_explicit(&w->server->handshakes_failed, 1, memory_order_relaxed);
}

/* ---- until the first message is whole ---- */

/* Gives the socket of S, which is the caller's now; frees S. */
static int release(struct accepted *s)
{
    int fd = s->fd;

    list_del(&s->place);
    s->worker->n_tls_accepted--;
    mem_free(s);
    return fd;
}

static void fail(struct accepted *s)
{
    struct httpd_worker *w = s->worker;

    count_failure(w);
    httpd_close_socket(w, release(s));
}

static struct accepted *oldest(const struct list *in)
{
    return CP_CONTAINER_OF(in->next, struct accepted, place);
}

static void refuse_plain(struct accepted *s)
{
    struct httpd_worker *w = s->worker;
    int fd = release(s);

    count_failure(w);
    (void)!send(fd, not_tls, sizeof(not_tls) - 1, MSG_DONTWAIT | MSG_NOSIGNAL);
    (void)epoll_ctl(w->epoll_fd, EPOLL_CTL_DEL, fd, NULL);
    linger_begin(w, fd);
}

enum message { MESSAGE_PARTIAL, MESSAGE_WHOLE, MESSAGE_NOT_TLS, MESSAGE_BAD };

static enum message look_at_message(int fd)
{
    unsigned char head[RECORD_HEAD];
    int waiting = 0;
    ssize_t n = recv(fd, head, sizeof(head), MSG_PEEK | MSG_DONTWAIT);

    if (n < 0 && (errno == EAGAIN || errno == EINTR))
        return MESSAGE_PARTIAL;
    if (n <= 0)
        return MESSAGE_BAD;
    if (head[0] != HANDSHAKE)
        return MESSAGE_NOT_TLS;
    if (n < RECORD_HEAD)
        return MESSAGE_PARTIAL;

    int record = head[3] << 8 | head[4];

    if (record > RECORD_BYTES || ioctl(fd, SIOCINQ, &waiting) < 0)
        return MESSAGE_BAD;
    return waiting < RECORD_HEAD + record ? MESSAGE_PARTIAL : MESSAGE_WHOLE;
}

static void on_message(struct httpd_event *e, uint32_t events)
{
    struct accepted *s = CP_CONTAINER_OF(e, struct accepted, event);

    switch (look_at_message(s->fd)) {
    case MESSAGE_PARTIAL:
        if ((events & (EPOLLRDHUP | EPOLLHUP | EPOLLERR)) != 0)
            fail(s); /* no more will come */
        break;
    case MESSAGE_WHOLE:
        (void)epoll_ctl(s->worker->epoll_fd, EPOLL_CTL_DEL, s->fd, NULL);
        list_del(&s->place);
        list_add_tail(&s->worker->tls_ready, &s->place);
        break;
    case MESSAGE_NOT_TLS:
        refuse_plain(s);
        break;
    case MESSAGE_BAD:
        fail(s);
        break;
    }
}

void tls_accept(struct httpd_worker *w, struct accepted *s)
{
    /* A first message that is not whole wakes nobody until more of it comes. */
    struct epoll_event ev = {.events = EPOLLIN | EPOLLRDHUP | EPOLLET, .data.ptr = &s->event};

    if (w->n_tls_accepted >= LIMIT_TLS_ACCEPTED)
        fail(oldest(list_empty(&w->tls_accepted) ? &w->tls_ready : &w->tls_accepted));
    s->event.ready = on_message;
    s->worker = w;
    s->since_s = w->now_s;
    s->came_ms = worker_now_ms(w);
    list_init(&s->place);
    list_add_tail(&w->tls_accepted, &s->place);
    w->n_tls_accepted++;
    if (epoll_ctl(w->epoll_fd, EPOLL_CTL_ADD, s->fd, &ev) < 0)
        fail(s);
}

/* ---- the handshake ---- */

/* C is not among those under way any more. Fine when it was not. */
static void leave(struct httpd_conn *c)
{
    if (list_empty(&c->handshake))
        return;
    list_del(&c->handshake);
    c->worker->n_handshakes--;
}

static void on_shaken(void *conn)
{
    struct httpd_conn *c = conn;

    atomic_fetch_add_explicit(&c->worker->server->handshakes, 1, memory_order_relaxed);
    leave(c);
    c->since_s = c->worker->now_s;
    c->came_ms = worker_now_ms(c->worker);
}

void tls_handshakes_suspend(struct httpd_daemon *d)
{
    LIST_FOREACH (at, &d->worker->handshakes) {
        struct httpd_conn *c = CP_CONTAINER_OF(at, struct httpd_conn, handshake);

        if (c->daemon == d && !c->suspended && conn_watch(c, EPOLLIN | EPOLLRDHUP))
            httpd_suspend(c);
    }
}

void tls_handshake_resume(struct httpd_conn *c)
{
    if (list_empty(&c->handshake) || !c->suspended)
        return;
    conn_unwatch(c);
    httpd_resume(c);
}

void tls_handshake_begin(struct httpd_conn *c)
{
    struct httpd_worker *w = c->worker;
    const union MHD_ConnectionInfo *info =
        MHD_get_connection_info(c->mhd, MHD_CONNECTION_INFO_GNUTLS_SESSION);

    c->tls = tls_visit_begin(w->server->conf.tls, info->tls_session, on_shaken, c);
    if (c->tls == NULL) {
        shutdown(c->fd, SHUT_RDWR);
        return;
    }
    list_add_tail(&w->handshakes, &c->handshake);
    w->n_handshakes++;
}

void tls_handshake_end(struct httpd_conn *c)
{
    if (c->tls == NULL)
        return;
    if (!c->tls->shaken) {
        const unsigned char alert[] = {21, 3, 3, 0, 2, 2, c->tls->alert}; /* fatal */

        if (c->tls->alert != 0)
            (void)!send(c->fd, alert, sizeof(alert), MSG_DONTWAIT | MSG_NOSIGNAL);
        c->lingers = c->tls->alert != 0 || c->tls->refused;
        count_failure(c->worker);
        leave(c);
    }
    tls_visit_end(c->tls);
    c->tls = NULL;
}

/* Ends the oldest until fewer than MOST are left, and none that began before SINCE_S. */
static void cut_handshakes(struct httpd_worker *w, unsigned most, uint64_t since_s)
{
    while (!list_empty(&w->handshakes)) {
        struct httpd_conn *c = CP_CONTAINER_OF(w->handshakes.next, struct httpd_conn, handshake);

        if (w->n_handshakes < most && c->since_s >= since_s)
            return;
        shutdown(c->fd, SHUT_RDWR);
        tls_handshake_resume(c);
        leave(c);
    }
}

/* ---- the worker's calls ---- */

void tls_begin_next(struct httpd_worker *w)
{
    if (list_empty(&w->tls_ready))
        return;

    struct accepted *s = oldest(&w->tls_ready);
    struct sockaddr_storage from = s->from;
    socklen_t len = s->len;
    int fd = release(s);
    struct httpd_daemon *d = &w->daemons[1 + w->next_tls++ % (w->n_daemons - 1)];

    cut_handshakes(w, LIMIT_HANDSHAKES, 0);
    conn_begin(d, conn_new(w, fd), (const struct sockaddr *)&from, len);
}

void tls_cut_slow(struct httpd_worker *w)
{
    uint64_t since_s = w->now_s > LIMIT_HANDSHAKE_S ? w->now_s - LIMIT_HANDSHAKE_S : 0;

    while (!list_empty(&w->tls_accepted) && oldest(&w->tls_accepted)->since_s < since_s)
        fail(oldest(&w->tls_accepted));
    cut_handshakes(w, LIMIT_HANDSHAKES + 1, since_s);
}

static bool newest_is_new(const struct httpd_worker *w, const struct list *in)
{
    return !list_empty(in) &&
           conn_is_new_since(w, CP_CONTAINER_OF(in->prev, struct accepted, place)->came_ms);
}

bool tls_has_new(const struct httpd_worker *w)
{
    return newest_is_new(w, &w->tls_accepted) || newest_is_new(w, &w->tls_ready);
}

void tls_end(struct httpd_worker *w)
{
    while (!list_empty(&w->tls_accepted))
        httpd_close_socket(w, release(oldest(&w->tls_accepted)));
    while (!list_empty(&w->tls_ready))
        httpd_close_socket(w, release(oldest(&w->tls_ready)));
    cut_handshakes(w, 0, 0);
}
