/* mhd_connection: a connection from the moment its socket is given to libmicrohttpd. */
#include "base/mem.h"
#include "net/httpd/httpd_priv.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/sockios.h>
#include <linux/tcp.h>
#include <netinet/in.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>
#include <unistd.h>

/* So long, a stopping server waits for a client that has just connected, and again for one that has
 * just gone on with its handshake: its request follows at once. */
#define NEW_MS 250

/* ---- suspended or not ---- */

void httpd_suspend(struct httpd_conn *c)
{
    CP_ASSERT(!c->suspended);
    c->suspended = true;
    if (!c->direct)
        MHD_suspend_connection(c->mhd);
}

void httpd_resume(struct httpd_conn *c)
{
    if (!c->suspended)
        return;
    c->suspended = false;
    if (c->direct) {
        direct_queue(c);
        return;
    }
    c->daemon->again = true;
    MHD_resume_connection(c->mhd);
}

const struct sockaddr *httpd_client_address(const struct httpd_conn *c)
{
    if (c->direct)
        return direct_client_address(c);

    const union MHD_ConnectionInfo *info =
        MHD_get_connection_info(c->mhd, MHD_CONNECTION_INFO_CLIENT_ADDRESS);

    return info != NULL ? info->client_addr : NULL;
}

/* ---- the client's end ---- */

bool conn_watch(struct httpd_conn *c, uint32_t events)
{
    struct epoll_event ev = {.events = events, .data.ptr = &c->hangup};

    c->watched = epoll_ctl(c->worker->epoll_fd, EPOLL_CTL_ADD, c->fd, &ev) == 0;
    return c->watched;
}

void conn_unwatch(struct httpd_conn *c)
{
    if (c->watched)
        (void)epoll_ctl(c->worker->epoll_fd, EPOLL_CTL_DEL, c->fd, NULL);
    c->watched = false;
}

/* libmicrohttpd asks a socket that gave less than it has room for no more before there is news. An
 * end that came together with the last bytes is no news: so it is looked for on each connection. */
static void watch_end(struct httpd_conn *c)
{
    /* Without it (the kernel is out of memory) such a connection stays until it is idle too long,
     * and a watch until its next event. */
    (void)conn_watch(c, EPOLLRDHUP | EPOLLET);
}

void httpd_watch_hangup(struct httpd_conn *c)
{
    if (c->direct) {
        direct_queue(c);
        return;
    }
    /* Anew: it may have come already, while that had no meaning. */
    conn_unwatch(c);
    watch_end(c);
}

void httpd_end_input(struct httpd_conn *c)
{
    shutdown(c->fd, SHUT_RD);
    tls_handshake_resume(c);
}

static void on_hangup(struct httpd_event *e, uint32_t events)
{
    struct httpd_conn *c = CP_CONTAINER_OF(e, struct httpd_conn, hangup);
    const struct httpd_service *service = c->worker->server->conf.service;

    (void)events;
    if (!list_empty(&c->handshake))
        tls_handshake_resume(c);
    else if (service->on_hangup == NULL || !service->on_hangup(c))
        httpd_end_input(c);
}

/* ---- from libmicrohttpd and back ---- */

struct httpd_conn *conn_new(struct httpd_worker *w, int fd)
{
    size_t bytes = w->server->conf.service->conn_bytes;
    struct httpd_conn *c;

    if (list_empty(&w->spare_conns)) {
        c = mem_zalloc(bytes);
    } else {
        c = CP_CONTAINER_OF(w->spare_conns.next, struct httpd_conn, place);
        list_del(&c->place);
        memset(c, 0, bytes);
    }
    c->worker = w;
    c->fd = fd;
    c->since_s = w->now_s;
    c->came_ms = worker_now_ms(w);
    list_init(&c->place);
    list_init(&c->handshake);
    list_init(&c->ready);
    return c;
}

/* The expected connection with that descriptor: the first, since they begin in order. */
static struct httpd_conn *expected(struct httpd_daemon *d, int fd)
{
    LIST_FOREACH (at, &d->coming) {
        struct httpd_conn *c = CP_CONTAINER_OF(at, struct httpd_conn, place);

        if (c->fd == fd)
            return c;
    }
    CP_NEVER("a descriptor that was not added");
}

void conn_release(struct httpd_conn *c)
{
    CP_ASSERT(c->stage == HTTPD_IDLE && !c->watched);
    buf_fini(&c->target);
    c->fd = -1;
    list_del(&c->place);
    list_add_tail(&c->worker->spare_conns, &c->place);
}

bool conn_is_new_since(const struct httpd_worker *w, uint64_t came_ms)
{
    return worker_now_ms(w) - came_ms <= NEW_MS;
}

bool httpd_is_new(const struct httpd_conn *c)
{
    return !c->had_request && conn_is_new_since(c->worker, c->came_ms);
}

/* libmicrohttpd closes its descriptor, or has done so. */
static void forget(struct httpd_conn *c)
{
    struct httpd_worker *w = c->worker;
    const struct httpd_service *service = w->server->conf.service;

    if (service->on_close != NULL)
        service->on_close(c);
    c->daemon->n_conns--;
    conn_release(c);
    w->n_sockets--;
    atomic_fetch_sub(&w->server->connections, 1);
}

void conn_begin(struct httpd_daemon *d, struct httpd_conn *c, const struct sockaddr *from,
                socklen_t len)
{
    int fd = c->fd;

    c->daemon = d;
    c->hangup.ready = on_hangup;
    d->n_conns++;
    list_add_tail(&d->coming, &c->place);
    /* It closes what it cannot take; if it was that far, conn_on_connection has seen the end. */
    if (MHD_add_connection(d->mhd, fd, from, len) != MHD_YES && c->fd == fd)
        forget(c);
}

void conns_forget_refused(struct httpd_daemon *d)
{
    while (!list_empty(&d->coming))
        forget(CP_CONTAINER_OF(d->coming.next, struct httpd_conn, place));
}

static void started(struct httpd_daemon *d, struct MHD_Connection *mhd, void **context)
{
    int fd = MHD_get_connection_info(mhd, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd;
    struct httpd_conn *c = expected(d, fd);

    c->mhd = mhd;
    list_del(&c->place);
    list_add_tail(&d->worker->conns, &c->place);
    *context = c;
    if (d->tls)
        tls_handshake_begin(c);
    else
        watch_end(c);
}

/* Closing it now might take answers from the client that it has not read yet: for what it sends, or
 * has sent, behind them is answered with a reset. */
bool conn_would_reset(const struct httpd_conn *c)
{
    int unread = 0, unsent = 0;

    return c->lingers || (ioctl(c->fd, SIOCINQ, &unread) == 0 && unread > 0) ||
           (ioctl(c->fd, SIOCOUTQ, &unsent) == 0 && unsent > 0);
}

/* A new descriptor for a socket whose own libmicrohttpd is about to close. -1: there is none left.
 */
static int duplicate(struct httpd_worker *w, int fd)
{
    int copy = fcntl(fd, F_DUPFD_CLOEXEC, 0);

    if (copy >= w->server->descriptors_max) {
        close(copy);
        return -1;
    }
    if (copy >= 0) {
        w->n_sockets++;
        atomic_fetch_add(&w->server->connections, 1);
    }
    return copy;
}

/* libmicrohttpd closes its descriptor when this returns. */
static void closed(struct httpd_conn *c)
{
    struct httpd_worker *w = c->worker;

    conn_unwatch(c);
    tls_handshake_end(c);
    if (!w->draining && conn_would_reset(c)) {
        int fd = duplicate(w, c->fd);

        if (fd >= 0)
            linger_begin(w, fd);
    }
    forget(c);
}

void conn_on_connection(void *daemon, struct MHD_Connection *mhd, void **context,
                        enum MHD_ConnectionNotificationCode what)
{
    if (what == MHD_CONNECTION_NOTIFY_STARTED) {
        started(daemon, mhd, context);
    } else if (*context != NULL) {
        closed(*context);
        *context = NULL;
    }
}

void conns_free(struct httpd_worker *w)
{
    CP_ASSERT(list_empty(&w->conns));
    CP_ASSERT(list_empty(&w->handshakes));
    LIST_FOREACH_SAFE (at, tmp, &w->spare_conns) {
        mem_free(CP_CONTAINER_OF(at, struct httpd_conn, place));
    }
}

/* ---- what was read ---- */

uint64_t conn_input_read(const struct httpd_conn *c)
{
    uint64_t bytes;

    if (c->tls != NULL)
        return tls_visit_records(c->tls);
    return socket_bytes_read(c->fd, &bytes) ? bytes : 0;
}

bool conn_is_chunked(const struct httpd_conn *c)
{
    return MHD_lookup_connection_value(c->mhd, MHD_HEADER_KIND, "Transfer-Encoding") != NULL;
}

/* ---- sockets that the service takes ---- */

bool socket_bytes_read(int fd, uint64_t *out)
{
    struct tcp_info info;
    socklen_t len = sizeof(info);
    int waiting;

    if (getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &len) < 0 ||
        ioctl(fd, SIOCINQ, &waiting) < 0 ||
        len < offsetof(struct tcp_info, tcpi_bytes_received) + sizeof(info.tcpi_bytes_received))
        return false;
    *out = (uint64_t)info.tcpi_bytes_received - (uint64_t)waiting;
    return true;
}

int httpd_watch_own(struct httpd_worker *w, int fd, struct httpd_event *e, uint32_t events)
{
    struct epoll_event ev = {.events = events, .data.ptr = e};

    return epoll_ctl(w->epoll_fd, EPOLL_CTL_ADD, fd, &ev) < 0 ? -errno : 0;
}

/* Closing takes a socket out of the epoll set only if no other descriptor of it is open, and
 * libmicrohttpd may still have one. Fails for one that is not in the set. */
static void unwatch_socket(struct httpd_worker *w, int fd)
{
    (void)epoll_ctl(w->epoll_fd, EPOLL_CTL_DEL, fd, NULL);
}

void httpd_close_socket(struct httpd_worker *w, int fd)
{
    unwatch_socket(w, fd);
    close(fd);
    w->n_sockets--;
    atomic_fetch_sub(&w->server->connections, 1);
}
