/* tls_accept: from the accepted socket to the start of the handshake. The client's first message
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
#define DAEMON_CONNS 128

/* The words of Go's server. */
static const char not_tls[] = "HTTP/1.0 400 Bad Request\r\n\r\n"
                              "Client sent an HTTP request to an HTTPS server.\n";

static void count_failure(struct loop *w)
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
    struct loop *w = s->worker;

    count_failure(w);
    socket_close(w, release(s));
}

static struct accepted *oldest(const struct list *in)
{
    return CP_CONTAINER_OF(in->next, struct accepted, place);
}

static struct conn *connection_of(struct accepted *s)
{
    struct conn *c = conn_new(s->worker, s->fd, &s->from);

    (void)release(s);
    return c;
}

static void take_plain(struct accepted *s)
{
    struct loop *w = s->worker;

    (void)epoll_ctl(w->epoll_fd, EPOLL_CTL_DEL, s->fd, NULL);
    if (s->plain) {
        direct_begin(connection_of(s));
        return;
    }
    count_failure(w);
    (void)!send(s->fd, not_tls, sizeof(not_tls) - 1, MSG_DONTWAIT | MSG_NOSIGNAL);
    linger_begin(w, release(s));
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
        take_plain(s);
        break;
    case MESSAGE_BAD:
        fail(s);
        break;
    }
}

void tls_accept(struct loop *w, struct accepted *s)
{
    /* A first message that is not whole wakes nobody until more of it comes. */
    struct epoll_event ev = {.events = EPOLLIN | EPOLLRDHUP | EPOLLET, .data.ptr = &s->event};

    if (w->n_tls_accepted >= LIMIT_TLS_ACCEPTED)
        fail(oldest(list_empty(&w->tls_accepted) ? &w->tls_ready : &w->tls_accepted));
    s->event.ready = on_message;
    s->worker = w;
    s->since_s = w->pub.now_s;
    s->came_ms = worker_now_ms(w);
    list_init(&s->place);
    list_add_tail(&w->tls_accepted, &s->place);
    w->n_tls_accepted++;
    if (epoll_ctl(w->epoll_fd, EPOLL_CTL_ADD, s->fd, &ev) < 0)
        fail(s);
}

/* ---- the worker's calls ---- */

/* Each busy daemon costs system calls in each pass, so few connections share one. */
static struct httpd_daemon *choose_daemon(struct loop *w)
{
    for (unsigned i = 1; i < w->n_daemons; i++) {
        if (w->daemons[i].n_conns < DAEMON_CONNS)
            return &w->daemons[i];
    }
    return &w->daemons[1 + w->next_tls++ % (w->n_daemons - 1)];
}

void tls_begin_next(struct loop *w)
{
    if (list_empty(&w->tls_ready))
        return;
    library_cut_handshakes(w, LIMIT_HANDSHAKES, 0);
    library_begin(choose_daemon(w), connection_of(oldest(&w->tls_ready)));
}

void tls_cut_slow(struct loop *w)
{
    uint64_t since_s = w->pub.now_s > LIMIT_HANDSHAKE_S ? w->pub.now_s - LIMIT_HANDSHAKE_S : 0;

    while (!list_empty(&w->tls_accepted) && oldest(&w->tls_accepted)->since_s < since_s)
        fail(oldest(&w->tls_accepted));
    library_cut_handshakes(w, LIMIT_HANDSHAKES + 1, since_s);
}

static bool newest_is_new(const struct loop *w, const struct list *in)
{
    return !list_empty(in) &&
           conn_is_new_since(w, CP_CONTAINER_OF(in->prev, struct accepted, place)->came_ms);
}

bool tls_has_new(const struct loop *w)
{
    return newest_is_new(w, &w->tls_accepted) || newest_is_new(w, &w->tls_ready);
}

void tls_end(struct loop *w)
{
    while (!list_empty(&w->tls_accepted))
        socket_close(w, release(oldest(&w->tls_accepted)));
    while (!list_empty(&w->tls_ready))
        socket_close(w, release(oldest(&w->tls_ready)));
    library_cut_handshakes(w, 0, 0);
}
