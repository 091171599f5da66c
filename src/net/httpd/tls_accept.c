/* tls_accept: from the accepted socket to the end of the handshake. Until the client's first
 * message is whole it is only looked at, and takes no memory here. */
#include "base/mem.h"
#include "base/num.h"
#include "net/httpd/httpd_priv.h"

#include <errno.h>
#include <linux/sockios.h>
#include <netinet/in.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>

#define HANDSHAKE    22 /* type of a TLS record */
#define RECORD_HEAD  5
#define RECORD_BYTES (TLS_RECORD_BYTES + 256)
#define READS_MAX    8 /* for one event: 256 KiB, more than a handshake has */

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
    if (s->visit != NULL)
        s->worker->n_handshakes--;
    else
        s->worker->n_tls_accepted--;
    if (s->is_refused)
        atomic_fetch_sub(&s->worker->server->refusing, 1);
    mem_free(s);
    return fd;
}

static void fail(struct accepted *s)
{
    struct loop *w = s->worker;
    struct tls_visit *v = s->visit;
    bool has_alert = v != NULL && v->state == TLS_FAILED;
    bool lingers = has_alert && !s->is_refused && !w->pub.draining;
    int fd = release(s);

    count_failure(w);
    if (lingers) {
        (void)epoll_ctl(w->epoll_fd, EPOLL_CTL_DEL, fd, NULL);
        linger_begin(w, fd);
    } else {
        socket_close(w, fd);
    }
    tls_visit_end(v);
}

/* Refuses a client that has had no handshake. */
static void refuse(struct accepted *s, bool plain)
{
    struct loop *w = s->worker;

    accept_tell_crowded(w->server, s->fd, plain);
    socket_close(w, release(s));
}

static struct accepted *oldest(const struct list *in)
{
    return CP_CONTAINER_OF(in->next, struct accepted, place);
}

static struct conn *connection_of(struct accepted *s)
{
    struct conn *c = conn_new(s->worker, s->fd, &s->from);

    (void)epoll_ctl(s->worker->epoll_fd, EPOLL_CTL_DEL, s->fd, NULL);
    c->pub.tls = s->visit;
    (void)release(s);
    return c;
}

static void take_plain(struct accepted *s)
{
    struct loop *w = s->worker;

    if (s->is_refused) {
        refuse(s, true);
        return;
    }
    if (s->plain) {
        direct_begin(connection_of(s));
        return;
    }
    count_failure(w);
    (void)epoll_ctl(w->epoll_fd, EPOLL_CTL_DEL, s->fd, NULL);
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

    if (s->is_refused)
        accept_count_refused(w->server);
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

/* ---- the handshake ---- */

/* Call it when the request has come: its arrival at a closed socket would reset the connection. */
static void refuse_over_tls(struct accepted *s)
{
    struct loop *w = s->worker;
    struct tls_visit *v = s->visit;

    tls_visit_encrypt(v, span_of(w->server->conf.crowded_response));
    tls_socket_bye(v, s->fd);
    socket_close(w, release(s));
    tls_visit_end(v);
}

/* Does the client owe us more before the next step? */
static bool awaits_input(const struct accepted *s)
{
    const struct tls_visit *v = s->visit;

    return v->state == TLS_HANDSHAKE || (s->is_refused && v->input.len == 0);
}

static void on_handshake(struct httpd_event *e, uint32_t events)
{
    struct accepted *s = CP_CONTAINER_OF(e, struct accepted, event);
    struct tls_visit *v = s->visit;
    int got = 1;

    for (unsigned i = 0; i < READS_MAX && got > 0 && awaits_input(s); i++)
        got = tls_socket_read(v, s->fd);

    int sent = tls_socket_flush(v, s->fd);
    bool goes_on = got == -EAGAIN && (sent == 0 || sent == -EAGAIN) &&
                   (events & (EPOLLRDHUP | EPOLLHUP | EPOLLERR)) == 0;

    /* A client that has left after its handshake may have sent a request, which counts. */
    if (v->state == TLS_FAILED || (awaits_input(s) && !goes_on)) {
        fail(s);
    } else if (!awaits_input(s) && sent != -EAGAIN) {
        atomic_fetch_add_explicit(&s->worker->server->handshakes, 1, memory_order_relaxed);
        if (s->is_refused)
            refuse_over_tls(s);
        else
            direct_begin(connection_of(s));
    }
}

bool tls_can_begin(const struct loop *w)
{
    size_t max = w->server->conf.handshakes_max;

    return !list_empty(&w->tls_ready) && (max == 0 || w->n_handshakes < max);
}

void tls_begin_next(struct loop *w)
{
    if (!tls_can_begin(w))
        return;

    struct accepted *s = oldest(&w->tls_ready);
    struct epoll_event ev = {.events = EPOLLIN | EPOLLOUT | EPOLLRDHUP | EPOLLET,
                             .data.ptr = &s->event};

    /* Memory may have run out while the client waited. */
    if (!s->is_refused && w->service->is_full != NULL &&
        w->service->is_full(w->pub.ctx, w->n_sockets - w->n_tls_accepted)) {
        accept_count_refused(w->server);
        refuse(s, false);
        return;
    }
    if (epoll_ctl(w->epoll_fd, EPOLL_CTL_ADD, s->fd, &ev) == 0)
        s->visit = tls_visit_begin(w->server->conf.tls, s->fd);
    if (s->visit == NULL) {
        fail(s);
        return;
    }
    w->n_tls_accepted--;
    w->n_handshakes++;
    list_del(&s->place);
    list_add_tail(&w->handshakes, &s->place);
    s->event.ready = on_handshake;
    s->since_s = w->pub.now_s;
    s->came_ms = worker_now_ms(w);
    on_handshake(&s->event, 0);
}

/* ---- limits of time ---- */

static void cut_older(struct list *in, uint64_t since_s)
{
    while (!list_empty(in) && oldest(in)->since_s < since_s)
        fail(oldest(in));
}

void tls_cut_slow(struct loop *w)
{
    uint64_t since_s = num_excess(w->pub.now_s, LIMIT_HANDSHAKE_S);

    cut_older(&w->tls_accepted, since_s);
    cut_older(&w->handshakes, since_s);
}

static bool newest_is_new(const struct loop *w, const struct list *in)
{
    return !list_empty(in) &&
           conn_is_new_since(w, CP_CONTAINER_OF(in->prev, struct accepted, place)->came_ms);
}

bool tls_has_new(const struct loop *w)
{
    return newest_is_new(w, &w->tls_accepted) || newest_is_new(w, &w->tls_ready) ||
           newest_is_new(w, &w->handshakes);
}

void tls_end(struct loop *w)
{
    while (!list_empty(&w->tls_accepted))
        socket_close(w, release(oldest(&w->tls_accepted)));
    while (!list_empty(&w->tls_ready))
        socket_close(w, release(oldest(&w->tls_ready)));
    cut_older(&w->handshakes, UINT64_MAX);
}
