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

/* The words of Go's server. */
static const char not_tls[] = "HTTP/1.0 400 Bad Request\r\n\r\n"
                              "Client sent an HTTP request to an HTTPS server.\n";

static void release(struct accepted *s)
{
    list_del(&s->place);
    mem_free(s);
}

static void close_accepted(struct accepted *s)
{
    if (s->is_refused)
        atomic_fetch_sub(&s->worker->server->refusing, 1);
    socket_close(s->worker, s->fd);
    release(s);
}

static void fail(struct accepted *s)
{
    atomic_fetch_add_explicit(&s->worker->server->handshakes_failed, 1, memory_order_relaxed);
    close_accepted(s);
}

static struct accepted *oldest(const struct list *in)
{
    return CP_CONTAINER_OF(in->next, struct accepted, place);
}

static void take_plain(struct accepted *s)
{
    (void)epoll_ctl(s->worker->epoll_fd, EPOLL_CTL_DEL, s->fd, NULL);
    if (s->is_refused) {
        accept_tell_crowded(s->worker->server, s->fd, true);
        close_accepted(s);
    } else if (s->plain) {
        conn_begin(s->worker, s, false);
        release(s);
    } else {
        (void)!send(s->fd, not_tls, sizeof(not_tls) - 1, MSG_DONTWAIT | MSG_NOSIGNAL);
        linger_begin(s->worker, s->fd, &(struct send_queue){0});
        fail(s);
    }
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

    if (s->is_refused)
        accept_count_refused(w->server);
    s->event.ready = on_message;
    s->worker = w;
    s->since_s = w->pub.now_s;
    s->came_ms = worker_now_ms(w);
    list_init(&s->place);
    list_add_tail(&w->tls_accepted, &s->place);
    if (epoll_ctl(w->epoll_fd, EPOLL_CTL_ADD, s->fd, &ev) < 0)
        fail(s);
}

void tls_begin_next(struct loop *w)
{
    if (list_empty(&w->tls_ready))
        return;
    struct accepted *s = oldest(&w->tls_ready);
    conn_begin(w, s, true);
    release(s);
}

void tls_cut_slow(struct loop *w)
{
    LIST_FOREACH_SAFE (at, next, &w->tls_accepted) {
        struct accepted *s = CP_CONTAINER_OF(at, struct accepted, place);
        if (w->pub.now_s - s->since_s <= LIMIT_HANDSHAKE_S)
            return;
        fail(s);
    }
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
        close_accepted(oldest(&w->tls_accepted));
    while (!list_empty(&w->tls_ready))
        close_accepted(oldest(&w->tls_ready));
}
