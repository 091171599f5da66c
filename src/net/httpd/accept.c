/* accept: new connections. Worker 0 takes them in batches and deals them round, so that each worker
 * gets its share whatever the number of addresses. */
#include "base/mem.h"
#include "base/num.h"
#include "net/httpd/httpd_priv.h"

#include <errno.h>
#include <limits.h>
#include <linux/filter.h>
#include <netinet/tcp.h>
#include <string.h>
#include <sys/epoll.h>
#include <unistd.h>

#define BATCH        64
#define PAUSE_MS     100
#define BATCHES_LAST 1024 /* more than can wait */
/* A client that has the answer to its SYN believes to be connected; its next packet makes it so. */
#define HANDSHAKE_MS 20

#define TCP_FLAGS 13 /* offset in the header */
#define FLAG_SYN  0x02
#define FLAG_ACK  0x10

/* 0 or -errno. */
static int watch(struct listener *l, int op, uint32_t events)
{
    struct epoll_event ev = {.events = events, .data.ptr = &l->event};

    return epoll_ctl(l->server->workers[0]->epoll_fd, op, l->fd, &ev) < 0 ? -errno : 0;
}

static void unwatch(struct listener *l)
{
    if (l->watched)
        (void)watch(l, EPOLL_CTL_DEL, 0);
    l->watched = false;
}

/* The listeners stay in the epoll set: to watch them again needs no memory, and cannot fail. */
static void set_events(struct httpd *h, uint32_t events)
{
    for (unsigned i = 0; i < h->conf.n_listen; i++) {
        if (h->listeners[i].watched)
            (void)watch(&h->listeners[i], EPOLL_CTL_MOD, events);
    }
}

static void pause_accepting(struct httpd *h)
{
    set_events(h, 0);
    h->accept_next_ms = clock_mono_ms() + PAUSE_MS;
}

int accept_resume(struct httpd *h)
{
    if (h->accept_next_ms == 0)
        return -1;

    uint64_t now = clock_mono_ms();

    if (now < h->accept_next_ms)
        return (int)(h->accept_next_ms - now);
    h->accept_next_ms = 0;
    set_events(h, EPOLLIN);
    return -1;
}

/* A connection that is accepted together with its request saves a wake-up: a third of its cost. But
 * a silent client is then invisible for a second, and a stop must wait in case there is one. So
 * accepting is deferred only while many connections come. */
static void set_deferring(struct httpd *h, bool on)
{
    int seconds = on;

    for (unsigned i = 0; i < h->conf.n_listen; i++) /* fails for sockets that are not TCP's */
        (void)setsockopt(h->listeners[i].fd, IPPROTO_TCP, TCP_DEFER_ACCEPT, &seconds,
                         sizeof(seconds));
    if (h->defers && !on)
        h->undeferred_ms = worker_now_ms(h->workers[0]);
    h->defers = on;
}

static void count_accepted(struct httpd *h)
{
    const struct httpd_worker *w = &h->workers[0]->pub;

    if (w->now_s != h->accepted_s) {
        if (h->defers && h->n_accepted / (w->now_s - h->accepted_s) < DEFER_ACCEPTS)
            set_deferring(h, false);
        h->accepted_s = w->now_s;
        h->n_accepted = 0;
    }
    if (++h->n_accepted == DEFER_ACCEPTS && !h->defers && !w->draining)
        set_deferring(h, true);
}

void accept_count_refused(struct httpd *h)
{
    atomic_fetch_add_explicit(&h->refused, 1, memory_order_relaxed);
    if (h->conf.service->on_refused != NULL)
        h->conf.service->on_refused(h->conf.ctx);
}

void accept_tell_crowded(const struct httpd *h, int fd, bool plain)
{
    static const char alert[] = {21, 3, 3, 0, 2, 2, 80}; /* fatal, internal_error */
    const char *text = h->conf.crowded_response;
    char request[4096];

    if (text == NULL)
        return;
    /* Closing with unread bytes would reset the connection over our answer. */
    (void)!recv(fd, request, sizeof(request), MSG_DONTWAIT);
    (void)!send(fd, plain ? text : alert, plain ? strlen(text) : sizeof(alert),
                MSG_DONTWAIT | MSG_NOSIGNAL);
    shutdown(fd, SHUT_WR);
}

static void refuse(struct httpd *h, int fd, bool plain)
{
    accept_count_refused(h);
    accept_tell_crowded(h, fd, plain);
    close(fd);
}

static bool is_full(const struct httpd *h)
{
    unsigned refusing = atomic_load(&h->refusing);
    unsigned n = (unsigned)num_excess(atomic_load(&h->connections), refusing);
    /* A crowd of watchers that has just been cut must not count as other clients. */
    unsigned open = (unsigned)num_excess(n, atomic_load(&h->closing));

    return n >= h->conf.connections_max ||
           (h->conf.service->is_full != NULL && h->conf.service->is_full(h->conf.ctx, open));
}

/* TLS has no alert for "too many connections", so the client needs a handshake to learn it. */
static bool can_refuse_over_tls(const struct listener *l, int fd)
{
    const struct httpd *h = l->server;

    return l->tls && h->conf.crowded_response != NULL && fd < h->refusal_descriptors_max &&
           atomic_load(&h->refusing) < LIMIT_TLS_REFUSALS;
}

static void deal(struct httpd *h, struct accepted *s)
{
    struct loop *to = h->workers[h->next_worker++ % h->conf.workers];

    atomic_fetch_add(&h->connections, 1);
    atomic_fetch_add(&h->refusing, s->is_refused);
    if (mailbox_post(&to->pub.mailbox, &s->mail))
        return;
    atomic_fetch_sub(&h->refusing, s->is_refused);
    atomic_fetch_sub(&h->connections, 1);
    refuse(h, s->fd, s->plain);
    mem_free(s);
}

/* True: there may be more. */
static bool accept_some(struct listener *l)
{
    struct httpd *h = l->server;

    for (unsigned i = 0; i < BATCH; i++) {
        union address from = {0};
        socklen_t len = sizeof(from);
        int fd = accept4(l->fd, &from.any, &len, SOCK_NONBLOCK | SOCK_CLOEXEC);

        if (fd < 0) {
            if (errno == EMFILE || errno == ENFILE || errno == ENOBUFS || errno == ENOMEM) {
                log_warn(h->accept_event, LOG_S("text", strerror(errno)),
                         LOG_S("do", "raise the limit of open files (LimitNOFILE= under systemd), "
                                     "or free some memory"));
                pause_accepting(h);
                return false;
            }
            if (errno == EAGAIN)
                return false;
            continue; /* that one client has gone */
        }
        count_accepted(h);

        bool is_refused = is_full(h) || fd >= h->descriptors_max;

        if (is_refused && !can_refuse_over_tls(l, fd)) {
            refuse(h, fd, l->plain);
            continue;
        }

        struct accepted *s = mem_zalloc(sizeof(*s));

        s->fd = fd;
        s->tls = l->tls;
        s->plain = l->plain;
        s->is_refused = is_refused;
        s->from = from;
        deal(h, s);
    }
    return true;
}

static void on_listener(struct httpd_event *e, uint32_t events)
{
    (void)events;
    (void)accept_some(CP_CONTAINER_OF(e, struct listener, event));
}

int accept_begin(struct httpd *h, struct err *e)
{
    int on = 1, rc = 0;

    set_deferring(h, false); /* a kept socket has the setting of the last server */
    for (unsigned i = 0; i < h->conf.n_listen && rc == 0; i++) {
        struct listener *l = &h->listeners[i];

        l->event.ready = on_listener;
        /* Connections inherit it. Handshakes, streams and large responses leave in several pieces:
         * none must wait for the client to acknowledge the one before, which takes it 40 ms. Fails
         * for sockets that are not TCP's. */
        (void)setsockopt(l->fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
        rc = watch(l, EPOLL_CTL_ADD, EPOLLIN);
        l->watched = rc == 0;
    }
    return rc < 0 ? err_sys(e, -rc, "%s: epoll", h->conf.name) : 0;
}

void accept_drain(struct httpd *h)
{
    set_deferring(h, false);
    for (unsigned i = 0; i < h->conf.n_listen; i++) {
        if (h->listeners[i].kept || !h->conf.answers_last)
            unwatch(&h->listeners[i]);
    }
}

/* Closing a listening socket resets who waits there. So the kernel drops the first packet of those
 * who come now; they send it again a second later, and find the next server or none. */
static void shut(int fd)
{
    struct sock_filter code[] = {
        BPF_STMT(BPF_LD | BPF_B | BPF_ABS, TCP_FLAGS),
        BPF_STMT(BPF_ALU | BPF_AND | BPF_K, FLAG_SYN | FLAG_ACK),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, FLAG_SYN, 0, 1),
        BPF_STMT(BPF_RET | BPF_K, 0),
        BPF_STMT(BPF_RET | BPF_K, UINT32_MAX),
    };
    struct sock_fprog filter = {.len = CP_COUNT(code), .filter = code};
    int no_device = INT_MAX;

    /* Newer kernels let only root filter TCP. They refuse who comes to a socket that listens on no
     * device. Without either, there is a gap of microseconds. */
    if (setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &filter, sizeof(filter)) < 0)
        (void)setsockopt(fd, SOL_SOCKET, SO_BINDTOIFINDEX, &no_device, sizeof(no_device));
}

bool accept_end(struct httpd *h)
{
    uint64_t now_ms = clock_mono_ms();

    if (!h->conf.answers_last)
        return true;
    if (h->undeferred_ms != 0 && conn_is_new_since(h->workers[0], h->undeferred_ms))
        return false;
    for (unsigned i = 0; h->shut_ms == 0 && i < h->conf.n_listen; i++) {
        if (!h->listeners[i].kept)
            shut(h->listeners[i].fd);
    }
    if (h->shut_ms == 0)
        h->shut_ms = now_ms;
    if (now_ms - h->shut_ms < HANDSHAKE_MS)
        return false;
    for (unsigned i = 0; i < h->conf.n_listen; i++) {
        for (unsigned n = 0; n < BATCHES_LAST && !h->listeners[i].kept; n++) {
            if (!accept_some(&h->listeners[i]))
                break;
        }
        unwatch(&h->listeners[i]);
    }
    h->accept_next_ms = 0;
    return true;
}
