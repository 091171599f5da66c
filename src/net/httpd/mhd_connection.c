/* mhd_connection: a connection from the moment its socket is given to libmicrohttpd. */
#include "net/httpd/mhd_priv.h"

#include <fcntl.h>
#include <linux/sockios.h>
#include <linux/tcp.h>
#include <netinet/in.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>
#include <unistd.h>

/* ---- what was read ---- */

static bool socket_bytes_read(int fd, uint64_t *out)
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

uint64_t library_input_read(const struct conn *c)
{
    uint64_t bytes;

    if (c->pub.tls != NULL)
        return tls_visit_records(c->pub.tls);
    return socket_bytes_read(c->pub.fd, &bytes) ? bytes : 0;
}

bool library_is_chunked(const struct conn *c)
{
    return MHD_lookup_connection_value(c->library.mhd, MHD_HEADER_KIND, "Transfer-Encoding") !=
           NULL;
}

/* ---- the operations ---- */

/* libmicrohttpd asks a socket that gave less than it has room for no more before there is news. An
 * end that came together with the last bytes is no news: so it is looked for on each connection. */
static void watch_end(struct conn *c)
{
    /* Without it (the kernel is out of memory) such a connection stays until it is idle too long,
     * and a watch until its next event. */
    (void)conn_watch(c, EPOLLRDHUP | EPOLLET);
}

/* Makes the end of the input news again, as long as libmicrohttpd reads. */
static void repeat_end(struct conn *c)
{
    if (c->pub.input_ended && c->pub.stage < HTTPD_WAITING && !c->library.suspended)
        shutdown(c->pub.fd, SHUT_RD);
}

static void wake(struct conn *c)
{
    if (!c->library.suspended)
        return;
    if (!list_empty(&c->library.handshake))
        conn_unwatch(c);
    c->library.suspended = false;
    c->library.daemon->again = true;
    MHD_resume_connection(c->library.mhd);
    repeat_end(c);
}

static void respond(struct conn *c, const struct httpd_response *r, uint64_t length)
{
    c->library.response = library_response_new(c, r, length);
    c->library.status = (unsigned)r->status;
    wake(c);
}

/* Whoever sends no more after this is not meant by a refusal: see library_refusal.c. */
static void tick(struct conn *c)
{
    if (!c->library.suspended)
        c->library.read_seen = library_input_read(c);
}

const struct conn_ops library_ops = {.respond = respond, .wake = wake, .tick = tick};

static void on_event(struct httpd_event *e, uint32_t events)
{
    struct conn *c = CP_CONTAINER_OF(e, struct conn, event);

    (void)events;
    if (!list_empty(&c->library.handshake)) {
        wake(c);
        return;
    }
    conn_input_ended(c);
    repeat_end(c);
}

/* ---- the handshake ---- */

/* C is not among those under way any more. Fine when it was not. */
static void leave(struct conn *c)
{
    if (list_empty(&c->library.handshake))
        return;
    list_del(&c->library.handshake);
    c->loop->n_handshakes--;
}

static void on_shaken(void *conn)
{
    struct conn *c = conn;

    atomic_fetch_add_explicit(&c->loop->server->handshakes, 1, memory_order_relaxed);
    leave(c);
    c->pub.since_s = c->loop->pub.now_s;
    c->came_ms = worker_now_ms(c->loop);
    if (!c->watched)
        watch_end(c);
}

void library_suspend_handshakes(struct httpd_daemon *d)
{
    LIST_FOREACH (at, &d->worker->handshakes) {
        struct conn *c = CP_CONTAINER_OF(at, struct conn, library.handshake);

        if (c->library.daemon == d && !c->library.suspended && conn_watch(c, EPOLLIN | EPOLLRDHUP))
            library_suspend(c);
    }
}

static void tls_handshake_begin(struct conn *c)
{
    struct loop *w = c->loop;
    const union MHD_ConnectionInfo *info =
        MHD_get_connection_info(c->library.mhd, MHD_CONNECTION_INFO_GNUTLS_SESSION);

    c->pub.tls = tls_visit_begin(w->server->conf.tls, info->tls_session, on_shaken, c);
    if (c->pub.tls == NULL) {
        shutdown(c->pub.fd, SHUT_RDWR);
        return;
    }
    list_add_tail(&w->handshakes, &c->library.handshake);
    w->n_handshakes++;
}

static void tls_handshake_end(struct conn *c)
{
    if (c->pub.tls == NULL)
        return;
    if (!c->pub.tls->shaken) {
        const unsigned char alert[] = {21, 3, 3, 0, 2, 2, c->pub.tls->alert}; /* fatal */

        if (c->pub.tls->alert != 0)
            (void)!send(c->pub.fd, alert, sizeof(alert), MSG_DONTWAIT | MSG_NOSIGNAL);
        c->lingers = c->pub.tls->alert != 0 || c->pub.tls->refused;
        atomic_fetch_add_explicit(&c->loop->server->handshakes_failed, 1, memory_order_relaxed);
        leave(c);
    }
    tls_visit_end(c->pub.tls);
    c->pub.tls = NULL;
}

void library_cut_handshakes(struct loop *w, unsigned most, uint64_t since_s)
{
    while (!list_empty(&w->handshakes)) {
        struct conn *c = CP_CONTAINER_OF(w->handshakes.next, struct conn, library.handshake);

        if (w->n_handshakes < most && c->pub.since_s >= since_s)
            return;
        httpd_close(&c->pub);
        leave(c);
    }
}

/* ---- from libmicrohttpd and back ---- */

/* The expected connection with that descriptor: the first, since they begin in order. */
static struct conn *expected(struct httpd_daemon *d, int fd)
{
    LIST_FOREACH (at, &d->coming) {
        struct conn *c = CP_CONTAINER_OF(at, struct conn, pub.place);

        if (c->pub.fd == fd)
            return c;
    }
    CP_NEVER("a descriptor that was not added");
}

/* libmicrohttpd closes its descriptor, or has done so. */
static void forget(struct conn *c)
{
    struct loop *w = c->loop;

    c->library.daemon->n_conns--;
    conn_free(c);
    w->n_sockets--;
    atomic_fetch_sub(&w->server->connections, 1);
}

static socklen_t address_bytes(const union address *from)
{
    if (from->any.sa_family == AF_INET)
        return sizeof(from->v4);
    return from->any.sa_family == AF_INET6 ? sizeof(from->v6) : sizeof(sa_family_t);
}

void library_begin(struct httpd_daemon *d, struct conn *c)
{
    unsigned n_conns = ++d->n_conns;

    c->ops = &library_ops;
    c->event.ready = on_event;
    c->library = (struct library_conn){.daemon = d};
    c->library.read_before = c->had_request ? library_input_read(c) : 0;
    list_init(&c->library.handshake);
    list_add_tail(&d->coming, &c->pub.place);
    /* It closes what it cannot take; if it was that far, library_on_connection has freed C. */
    if (MHD_add_connection(d->mhd, c->pub.fd, &c->from.any, address_bytes(&c->from)) != MHD_YES &&
        d->n_conns == n_conns)
        forget(c);
}

void library_forget_refused(struct httpd_daemon *d)
{
    while (!list_empty(&d->coming))
        forget(CP_CONTAINER_OF(d->coming.next, struct conn, pub.place));
}

static void started(struct httpd_daemon *d, struct MHD_Connection *mhd, void **context)
{
    int fd = MHD_get_connection_info(mhd, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd;
    struct conn *c = expected(d, fd);

    c->library.mhd = mhd;
    list_del(&c->pub.place);
    list_add_tail(&d->worker->pub.conns, &c->pub.place);
    *context = c;
    if (d->tls)
        tls_handshake_begin(c);
    else
        watch_end(c);
}

/* A new descriptor for a socket whose own libmicrohttpd is about to close. -1: there is none left.
 */
static int duplicate(struct loop *w, int fd)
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
static void closed(struct conn *c)
{
    struct loop *w = c->loop;

    conn_unwatch(c);
    tls_handshake_end(c);
    if (!w->pub.draining && conn_would_reset(c)) {
        int fd = duplicate(w, c->pub.fd);

        if (fd >= 0)
            linger_begin(w, fd);
    }
    forget(c);
}

void library_on_connection(void *daemon, struct MHD_Connection *mhd, void **context,
                           enum MHD_ConnectionNotificationCode what)
{
    if (what == MHD_CONNECTION_NOTIFY_STARTED) {
        started(daemon, mhd, context);
    } else if (*context != NULL) {
        closed(*context);
        *context = NULL;
    }
}
