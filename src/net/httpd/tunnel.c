/* tunnel: see httpd_priv.h.
 *
 *     client ⇄ fd ⇄ visit ⇄ pair_fd ⇄ conn.fd ⇄ libmicrohttpd
 *
 * Each direction reads only when it has written all that it had, so a slow reader holds up the
 * writer at the other end. The end of a direction is passed on after its last byte. Both sockets
 * are edge-triggered. */
#include "base/mem.h"
#include "net/httpd/httpd_priv.h"

#include <errno.h>
#include <unistd.h>

#define PAIR_BYTES 32768 /* in each direction; the kernel doubles it */
#define STEPS_MAX  16    /* in one direction, before others have their turn */

struct tunnel {
    struct httpd_event client_event, pair_event;
    struct loop *worker;
    struct conn *conn; /* NULL: released */
    struct list place, ready;
    struct tls_visit *visit;
    int fd, pair_fd;
    uint64_t passed_bytes;
    uint64_t moved_s;       /* when no record was waiting for the client last */
    bool input_came;        /* since the client's socket was found empty */
    bool output_came;       /* since the pair was found empty */
    bool awaits_room;       /* in the pair */
    bool client_ended;      /* epoll has said so: the socket is never empty again */
    bool input_ended;       /* nothing more goes to libmicrohttpd */
    bool output_ended;      /* nothing more goes to the client */
    bool broken;            /* nothing more can */
    bool lingers, says_bye; /* what the connection has left behind */
};

static void wake(struct tunnel *t)
{
    if (list_empty(&t->ready))
        list_add_tail(&t->worker->tunnels_ready, &t->ready);
}

static void on_client(struct httpd_event *e, uint32_t events)
{
    struct tunnel *t = CP_CONTAINER_OF(e, struct tunnel, client_event);

    t->input_came = t->input_came || (events & ~(uint32_t)EPOLLOUT) != 0;
    t->client_ended = t->client_ended || (events & EPOLLRDHUP) != 0;
    t->broken = t->broken || (events & (EPOLLHUP | EPOLLERR)) != 0;
    wake(t);
}

static void on_pair(struct httpd_event *e, uint32_t events)
{
    struct tunnel *t = CP_CONTAINER_OF(e, struct tunnel, pair_event);

    t->output_came = t->output_came || (events & ~(uint32_t)EPOLLOUT) != 0;
    wake(t);
}

/* Asks for room only if there is none: else each read of libmicrohttpd would cost a pass. */
static bool watch_pair(struct tunnel *t, int op, bool room)
{
    struct epoll_event ev = {.events = EPOLLIN | EPOLLET | (room ? (uint32_t)EPOLLOUT : 0),
                             .data.ptr = &t->pair_event};

    t->awaits_room = room;
    return epoll_ctl(t->worker->epoll_fd, op, t->pair_fd, &ev) == 0;
}

/* Each of the next two functions does one step, and returns true if another may follow. */

static bool pass_input(struct tunnel *t)
{
    struct tls_visit *v = t->visit;

    if (t->input_ended || (v->input.len == 0 && !t->input_came))
        return false;
    if (v->input.len > 0) {
        ssize_t n = send(t->pair_fd, v->input.ptr, v->input.len, MSG_DONTWAIT | MSG_NOSIGNAL);
        bool is_full = n < 0 && errno == EAGAIN;

        t->input_ended = n < 0 && (errno == EPIPE || errno == ECONNRESET);
        if (is_full != t->awaits_room) /* without an event, the next second tries again */
            (void)watch_pair(t, EPOLL_CTL_MOD, is_full);
        if (n < 0)
            return false;
        t->passed_bytes += (uint64_t)n;
        tls_socket_consume(v, (size_t)n);
        return true;
    }

    int rc = tls_socket_read(v, t->fd);

    t->input_came = rc != -EAGAIN || t->client_ended;
    if (rc < 0 && rc != -EAGAIN) {
        t->broken = t->input_ended = true;
    } else if (rc == 0 && v->input.len == 0) {
        shutdown(t->pair_fd, SHUT_WR);
        t->input_ended = true;
    }
    return true;
}

static bool pass_output(struct tunnel *t)
{
    char bytes[TLS_RECORD_BYTES];

    if (t->output_ended)
        return false;

    int rc = tls_socket_flush(t->visit, t->fd);

    if (rc < 0) {
        t->broken = t->broken || rc != -EAGAIN;
        return false;
    }
    t->moved_s = t->worker->pub.now_s;
    if (!t->output_came)
        return false;

    ssize_t n = recv(t->pair_fd, bytes, sizeof(bytes), MSG_DONTWAIT);

    if (n < 0 && errno == EAGAIN) {
        t->output_came = false;
        return false;
    }
    if (n > 0) {
        tls_visit_encrypt(t->visit, span_make(bytes, (size_t)n));
        return true;
    }
    t->lingers = t->lingers || socket_is_busy(t->fd);
    if (t->conn != NULL ? !t->conn->cut_short : t->says_bye)
        tls_socket_bye(t->visit, t->fd);
    shutdown(t->fd, SHUT_WR);
    t->output_ended = true;
    return false;
}

static void end(struct tunnel *t)
{
    struct loop *w = t->worker;

    (void)epoll_ctl(w->epoll_fd, EPOLL_CTL_DEL, t->fd, NULL);
    if (t->output_ended && t->lingers && !t->broken && !w->pub.draining)
        linger_begin(w, t->fd);
    else
        socket_close(w, t->fd);
    if (t->pair_fd >= 0)
        close(t->pair_fd);
    tls_visit_end(t->visit);
    list_del(&t->place);
    list_del(&t->ready);
    mem_free(t);
}

static void serve(struct tunnel *t)
{
    const struct loop *w = t->worker;
    unsigned in = 0, out = 0, timeout_s = w->server->conf.idle_timeout_s;

    while (in < STEPS_MAX && pass_input(t))
        in++;
    while (out < STEPS_MAX && pass_output(t))
        out++;
    if (in == STEPS_MAX || out == STEPS_MAX)
        wake(t);
    else if (t->broken && epoll_ctl(w->epoll_fd, EPOLL_CTL_DEL, t->pair_fd, NULL) == 0)
        shutdown(t->pair_fd, SHUT_RDWR); /* once, and without an event for ourselves */
    if (t->conn == NULL &&
        (t->output_ended || t->broken ||
         w->pub.now_s - t->moved_s > (timeout_s > 0 ? timeout_s : LIMIT_LINGER_S)))
        end(t);
}

/* Tells the client of T what one hears who cannot connect for lack of descriptors. */
static void refuse(struct tunnel *t)
{
    const char *text = t->worker->server->conf.crowded_response;

    accept_count_refused(t->worker->server);
    if (text != NULL)
        tls_visit_encrypt(t->visit, span_of(text));
    tls_socket_bye(t->visit, t->fd);
    t->output_ended = t->lingers = true;
    end(t);
}

bool tunnel_begin(struct conn *c)
{
    struct loop *w = c->loop;
    struct tunnel *t = mem_zalloc(sizeof(*t));
    struct epoll_event ev = {.events = EPOLLIN | EPOLLOUT | EPOLLRDHUP | EPOLLET,
                             .data.ptr = &t->client_event};
    int pair[2], room = PAIR_BYTES;

    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, pair) < 0)
        pair[0] = pair[1] = -1;
    t->client_event.ready = on_client;
    t->pair_event.ready = on_pair;
    t->worker = w;
    t->visit = c->pub.tls;
    t->fd = c->pub.fd;
    t->pair_fd = pair[0];
    t->input_came = true;
    t->moved_s = w->pub.now_s;
    list_init(&t->place);
    list_init(&t->ready);
    if (pair[1] < 0 || pair[1] >= w->server->descriptors_max ||
        epoll_ctl(w->epoll_fd, EPOLL_CTL_ADD, t->fd, &ev) < 0 ||
        !watch_pair(t, EPOLL_CTL_ADD, false)) {
        if (pair[1] >= 0)
            close(pair[1]);
        refuse(t);
        return false;
    }
    for (unsigned i = 0; i < CP_COUNT(pair); i++) /* else a slow client holds more memory */
        (void)setsockopt(pair[i], SOL_SOCKET, SO_SNDBUF, &room, sizeof(room));
    list_add_tail(&w->tunnels, &t->place);
    t->conn = c;
    c->tunnel = t;
    c->fd = pair[1];
    wake(t);
    return true;
}

void tunnel_release(struct tunnel *t)
{
    t->lingers = t->lingers || t->conn->lingers;
    t->says_bye = !t->conn->cut_short;
    t->conn = NULL;
    wake(t);
}

uint64_t tunnel_passed_bytes(const struct tunnel *t)
{
    return t->passed_bytes;
}

void tunnels_run(struct loop *w)
{
    struct list now;

    /* What is queued meanwhile is served in the next pass. */
    list_init(&now);
    list_add_tail(&w->tunnels_ready, &now);
    list_del(&w->tunnels_ready);
    while (!list_empty(&now)) {
        struct tunnel *t = CP_CONTAINER_OF(now.next, struct tunnel, ready);

        list_del(&t->ready);
        serve(t);
    }
}

void tunnels_wake(struct loop *w)
{
    LIST_FOREACH (at, &w->tunnels) {
        on_pair(&CP_CONTAINER_OF(at, struct tunnel, place)->pair_event, EPOLLIN);
    }
}

void tunnels_end(struct loop *w)
{
    while (!list_empty(&w->tunnels))
        end(CP_CONTAINER_OF(w->tunnels.next, struct tunnel, place));
}
