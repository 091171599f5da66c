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

#if MHD_VERSION >= 0x01000100
#define ONE_THREAD MHD_USE_NO_THREAD_SAFETY /* saves two system calls for each resume */
/* Nearly all checks are ours, the same for every version. At -3 the library would take a blank
 * before the colon out of a header's name without telling; -2 refuses that, and a missing Host. */
#define STRICTNESS MHD_OPTION_CLIENT_DISCIPLINE_LVL, -2
#else
#define ONE_THREAD 0
#define STRICTNESS MHD_OPTION_STRICT_FOR_CLIENT, 0
#endif

/* The library tells only its logger that it is about to refuse a client. */
static void on_log(void *daemon, const char *fmt, va_list args)
{
    struct httpd_daemon *d = daemon;
    library_refusal_find(d, fmt, args);
    log_of_library(&d->worker->server->library, fmt, args);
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

static struct MHD_Daemon *start_library(struct httpd_daemon *d)
{
    const struct httpd_conf *conf = &d->worker->server->conf;
    /* TURBO saves system calls, but would close TLS without a close_notify. */
    unsigned flags = MHD_USE_EPOLL | MHD_ALLOW_SUSPEND_RESUME | MHD_USE_NO_LISTEN_SOCKET |
                     MHD_USE_ERROR_LOG | MHD_USE_SUPPRESS_DATE_NO_CLOCK | ONE_THREAD |
                     (d->tls ? MHD_USE_TLS : MHD_USE_TURBO);
    /* clang-format off */
    return MHD_start_daemon(flags, 0, NULL, NULL, request_on_access, d,
        MHD_OPTION_EXTERNAL_LOGGER, on_log, d, /* first: the other options may complain */
        MHD_OPTION_NOTIFY_CONNECTION, conn_on_notify, d,
        MHD_OPTION_URI_LOG_CALLBACK, request_on_target, d,
        MHD_OPTION_NOTIFY_COMPLETED, request_on_completed, d,
        MHD_OPTION_CONNECTION_MEMORY_LIMIT, conf->head_bytes + LIMIT_HEAD_ROOM,
        MHD_OPTION_CONNECTION_LIMIT, UINT32_MAX / 2, /* accept.c refuses */
        MHD_OPTION_CONNECTION_TIMEOUT, timeout_s(conf),
        STRICTNESS,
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
    list_init(&d->conns);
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
    d->last_seen = NULL;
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
