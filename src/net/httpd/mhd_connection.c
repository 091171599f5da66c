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
    int waiting;

    if (c->tunnel == NULL)
        return socket_bytes_read(c->fd, &bytes) ? bytes : 0;
    if (ioctl(c->fd, SIOCINQ, &waiting) < 0)
        return 0;
    return tunnel_passed_bytes(c->tunnel) - (uint64_t)waiting;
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
        shutdown(c->fd, SHUT_RD);
}

static void wake(struct conn *c)
{
    if (!c->library.suspended)
        return;
    c->library.suspended = false;
    c->loop->daemon.again = true;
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
    conn_input_ended(c);
    repeat_end(c);
}

/* ---- from libmicrohttpd and back ---- */

/* The expected connection with that descriptor: the first, since they begin in order. */
static struct conn *expected(struct httpd_daemon *d, int fd)
{
    LIST_FOREACH (at, &d->coming) {
        struct conn *c = CP_CONTAINER_OF(at, struct conn, pub.place);

        if (c->fd == fd)
            return c;
    }
    CP_NEVER("a descriptor that was not added");
}

/* libmicrohttpd closes its descriptor, or has done so. */
static void forget(struct conn *c)
{
    struct loop *w = c->loop;

    w->daemon.n_conns--;
    if (c->tunnel != NULL) {
        tunnel_release(c->tunnel);
    } else {
        w->n_sockets--;
        atomic_fetch_sub(&w->server->connections, 1);
    }
    conn_free(c);
}

static socklen_t address_bytes(const union address *from)
{
    if (from->any.sa_family == AF_INET)
        return sizeof(from->v4);
    return from->any.sa_family == AF_INET6 ? sizeof(from->v6) : sizeof(sa_family_t);
}

void library_begin(struct conn *c)
{
    static const union address local = {.any.sa_family = AF_UNIX};
    struct httpd_daemon *d = &c->loop->daemon;

    if (c->pub.tls != NULL && !tunnel_begin(c)) {
        conn_free(c);
        return;
    }

    const union address *from = c->tunnel != NULL ? &local : &c->from;
    unsigned n_conns = ++d->n_conns;

    c->ops = &library_ops;
    c->event.ready = on_event;
    c->library = (struct library_conn){.read_before = c->had_request ? library_input_read(c) : 0};
    list_add_tail(&d->coming, &c->pub.place);
    /* It closes what it cannot take; if it was that far, library_on_connection has freed C. */
    if (MHD_add_connection(d->mhd, c->fd, &from->any, address_bytes(from)) != MHD_YES &&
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
    if (c->tunnel == NULL && !w->pub.draining && conn_would_reset(c)) {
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
