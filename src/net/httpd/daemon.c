/* daemon: a worker's instances of libmicrohttpd. They have no threads, and work only in
 * daemons_run.
 *
 * The library walks all suspended connections of a daemon whenever one is resumed. Every write is
 * suspended until it is committed, so it would pay for all idle watchers. Therefore a daemon takes
 * only DAEMON_CONNS connections, and a worker starts as many daemons as it needs. */
#include "base/mem.h"
#include "net/httpd/httpd_priv.h"

#include <errno.h>
#include <string.h>

#define DAEMON_CONNS 256
/* A request takes up to four rounds of the library, which need not be a pass each. */
#define ROUNDS 5

/* The library refuses the preface of HTTP/2 by itself, and tells only its logger. */
static bool is_about_http_2(const char *fmt, va_list args)
{
    if (!span_starts(span_of(fmt), SPAN("Error processing request (HTTP response code is %u")))
        return false;
    va_list copy;
    va_copy(copy, args);
    unsigned status = va_arg(copy, unsigned);
    va_end(copy);
    return status == MHD_HTTP_HTTP_VERSION_NOT_SUPPORTED;
}

CP_PRINTF(2, 0)
static void on_log(void *daemon, const char *fmt, va_list args)
{
    struct httpd_daemon *d = daemon;
    if (is_about_http_2(fmt, args))
        log_seldom(LOG_WARN, "http.version",
                   LOG_S("reason", "a client does not speak HTTP/1. Clients of etcd v3 speak "
                                   "HTTP/2, and copse serves only the v2 API"),
                   LOG_S("do", "use copse as the client, or etcdctl with ETCDCTL_API=2"));
    log_of_library(&d->worker->server->library, fmt, args);
}

/* The services decode the target. Newer libraries would refuse a key with %00. */
static size_t keep_escapes(void *unused, struct MHD_Connection *mhd, char *text)
{
    (void)unused;
    (void)mhd;
    return strlen(text);
}

/* conn_tick comes first. This ends what it cannot see: a short response that nobody takes. */
static unsigned timeout_s(const struct httpd_conf *conf)
{
    return conf->idle_timeout_s > 0 ? conf->idle_timeout_s + 2 : 0;
}

/* The library first visits the connections whose time-out differs from their daemon's. */
void daemon_visit_first(struct conn *c, bool on)
{
    (void)MHD_set_connection_option(c->mhd, MHD_CONNECTION_OPTION_TIMEOUT,
                                    timeout_s(&c->loop->server->conf) + on);
}

/* The library restarts its timer when a time-out follows none. */
void daemon_restart_timeout(struct conn *c)
{
    const union MHD_ConnectionInfo *info =
        MHD_get_connection_info(c->mhd, MHD_CONNECTION_INFO_CONNECTION_TIMEOUT);
    if (info == NULL)
        return;
    unsigned seconds = info->connection_timeout;
    (void)MHD_set_connection_option(c->mhd, MHD_CONNECTION_OPTION_TIMEOUT, 0U);
    (void)MHD_set_connection_option(c->mhd, MHD_CONNECTION_OPTION_TIMEOUT, seconds);
}

static struct MHD_Daemon *start_library(struct httpd_daemon *d)
{
    const struct httpd_conf *conf = &d->worker->server->conf;
    /* TURBO saves system calls, but would close TLS without a close_notify. */
    unsigned flags = MHD_USE_EPOLL | MHD_ALLOW_SUSPEND_RESUME | MHD_USE_NO_LISTEN_SOCKET |
                     MHD_USE_ERROR_LOG | MHD_USE_SUPPRESS_DATE_NO_CLOCK |
                     (d->tls ? MHD_USE_TLS : MHD_USE_TURBO);
    if (!library_is_0_9())
        flags |= MHD_USE_NO_THREAD_SAFETY; /* saves two system calls for each resume */
    /* clang-format off */
    return MHD_start_daemon(flags, 0, NULL, NULL, request_on_access, d,
        MHD_OPTION_EXTERNAL_LOGGER, on_log, d, /* first: the other options may complain */
        MHD_OPTION_NOTIFY_CONNECTION, conn_on_notify, d,
        MHD_OPTION_URI_LOG_CALLBACK, request_on_target, d,
        MHD_OPTION_NOTIFY_COMPLETED, request_on_completed, d,
        MHD_OPTION_CONNECTION_MEMORY_LIMIT, conf->head_bytes + LIMIT_HEAD_EXTRA,
        MHD_OPTION_CONNECTION_LIMIT, UINT32_MAX / 2, /* accept.c refuses */
        MHD_OPTION_CONNECTION_TIMEOUT, timeout_s(conf),
        MHD_OPTION_UNESCAPE_CALLBACK, keep_escapes, NULL,
        d->tls ? MHD_OPTION_HTTPS_CERT_CALLBACK : MHD_OPTION_END, tls_no_certificate,
        MHD_OPTION_END);
    /* clang-format on */
}

static void on_ready(struct httpd_event *e, uint32_t events)
{
    (void)events;
    daemon_wake(CP_CONTAINER_OF(e, struct httpd_daemon, event));
}

static int epoll_fd_of(const struct httpd_daemon *d)
{
    return MHD_get_daemon_info(d->mhd, MHD_DAEMON_INFO_EPOLL_FD)->epoll_fd;
}

static void daemon_free(struct httpd_daemon *d)
{
    if (d->mhd != NULL) {
        (void)epoll_ctl(d->worker->epoll_fd, EPOLL_CTL_DEL, epoll_fd_of(d), NULL);
        MHD_stop_daemon(d->mhd);
    }
    list_del(&d->place);
    list_del(&d->due);
    mem_free(d);
}

/* Returns NULL if descriptors or memory are short. */
static struct httpd_daemon *daemon_new(struct loop *w, bool tls)
{
    struct httpd_daemon *d = mem_alloc(sizeof(*d));
    *d = (struct httpd_daemon){.event.ready = on_ready, .worker = w, .tls = tls};
    list_init(&d->place);
    list_init(&d->due);
    list_init(&d->coming);
    list_init(&d->unwatched);
    list_add_tail(&w->daemons, &d->place);
    d->mhd = start_library(d);
    if (d->mhd != NULL && httpd_watch_own(&w->pub, epoll_fd_of(d), &d->event, EPOLLIN) == 0)
        return d;
    daemon_free(d);
    return NULL;
}

int daemons_start(struct loop *w, struct err *e)
{
    const struct httpd_conf *conf = &w->server->conf;
    if (conf->tls != NULL && MHD_is_feature_supported(MHD_FEATURE_TLS) != MHD_YES)
        return err_set(e, -ENOTSUP, "%s: libmicrohttpd was built without TLS", conf->name);
    w->first_plain = daemon_new(w, false);
    w->first_tls = conf->tls != NULL ? daemon_new(w, true) : NULL;
    if (w->first_plain == NULL || (conf->tls != NULL && w->first_tls == NULL))
        return err_set(e, -ENOMEM, "%s: libmicrohttpd does not start", conf->name);
    return 0;
}

void daemons_stop(struct loop *w)
{
    LIST_FOREACH_SAFE (at, next, &w->daemons) {
        daemon_free(CP_CONTAINER_OF(at, struct httpd_daemon, place));
    }
}

struct httpd_daemon *daemon_with_room(struct loop *w, bool tls)
{
    LIST_FOREACH (at, &w->daemons) {
        struct httpd_daemon *d = CP_CONTAINER_OF(at, struct httpd_daemon, place);
        if (d->tls == tls && d->n_conns < DAEMON_CONNS)
            return d;
    }
    struct httpd_daemon *d = daemon_new(w, tls);
    if (d != NULL)
        return d;
    return tls ? w->first_tls : w->first_plain;
}

void daemon_wake(struct httpd_daemon *d)
{
    if (list_empty(&d->due))
        list_add_tail(&d->worker->daemons_due, &d->due);
}

void daemons_tick(struct loop *w)
{
    LIST_FOREACH_SAFE (at, next, &w->daemons) {
        struct httpd_daemon *d = CP_CONTAINER_OF(at, struct httpd_daemon, place);
        if (d->n_conns > 0)
            daemon_wake(d);
        else if (d != w->first_plain && d != w->first_tls)
            daemon_free(d);
    }
}

static void run_round(struct httpd_daemon *d)
{
    struct loop *w = d->worker;
    MHD_UNSIGNED_LONG_LONG wait_ms;
    list_del(&d->due);
    /* With another time-out than 0 it could sleep on 128 ready events. */
    (void)MHD_run_wait(d->mhd, 0);
    conn_forget_refused(d);
    conn_watch_waiting(d);
    if (w->service->on_served != NULL)
        w->service->on_served(&w->pub);
    if (MHD_get_timeout(d->mhd, &wait_ms) == MHD_YES && wait_ms == 0)
        daemon_wake(d);
}

void daemons_run(struct loop *w)
{
    for (unsigned round = 0; round < ROUNDS && !list_empty(&w->daemons_due); round++) {
        struct list now; /* a daemon that is woken meanwhile waits for the next round */
        list_init(&now);
        list_add_tail(&w->daemons_due, &now);
        list_del(&w->daemons_due);
        while (!list_empty(&now))
            run_round(CP_CONTAINER_OF(now.next, struct httpd_daemon, due));
    }
}

const char *httpd_library_version(void)
{
    return MHD_get_version();
}
