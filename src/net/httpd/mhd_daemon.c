/* mhd_daemon: libmicrohttpd's options, and its callbacks for requests. It has no threads here:
 * it works only in daemons_run. */
#include "net/httpd/httpd_priv.h"

#include <errno.h>
#include <limits.h>
#include <string.h>
#include <sys/epoll.h>

#define ROUNDS 4 /* of a daemon in one pass */

/* ---- requests ---- */

static void *on_target(void *daemon, const char *uri, struct MHD_Connection *mhd)
{
    const struct httpd_daemon *d = daemon;
    const union MHD_ConnectionInfo *info =
        MHD_get_connection_info(mhd, MHD_CONNECTION_INFO_SOCKET_CONTEXT);
    struct httpd_conn *c = info != NULL ? info->socket_context : NULL;

    if (c == NULL || (d->tls && (c->tls == NULL || !tls_visit_admit(c->tls))))
        return NULL; /* which closes the connection */
    if (uri == NULL)
        uri = "";
    buf_add(&c->target, uri, strlen(uri));
    c->target_end = (uintptr_t)uri + c->target.len;
    c->stage = HTTPD_HEAD;
    c->since_s = c->worker->now_s;

    /* Its own, writable read buffer: nothing is left of the query that it could split into its
     * pool. */
    char *query = strchr((char *)(uintptr_t)uri, '?');

    if (query != NULL)
        query[1] = '\0';
    return c;
}

/* libmicrohttpd 0.9 takes the target for a C string; VERSION stands behind it in the same buffer.
 */
static bool has_nul(const struct httpd_conn *c, const char *version)
{
#if MHD_VERSION < 0x01000000
    return (uintptr_t)version != c->target_end + 1;
#else
    (void)c;
    (void)version;
    return false; /* refused by itself */
#endif
}

static enum MHD_Result on_request(void *daemon, struct MHD_Connection *mhd, const char *url,
                                  const char *method, const char *version, const char *data,
                                  size_t *size, void **request)
{
    struct httpd_conn *c = *request;

    (void)daemon;
    (void)mhd;
    (void)url;
    if (c == NULL)
        return MHD_NO;

    const struct httpd_service *service = c->worker->server->conf.service;

    if (c->stage == HTTPD_HEAD) {
        c->stage = HTTPD_BODY;
        c->target_has_nul = has_nul(c, version);
        return service->on_head(c, method, version);
    }
    if (*size > 0) {
        struct span bytes = span_make(data, *size);

        *size = 0;
        c->body_bytes += bytes.len;
        return service->on_body(c, bytes);
    }
    /* Behind a "100 Continue" to a request without body libmicrohttpd 0.9.75 shows it what it has
     * of the next request, as no bytes: no reply is possible yet. */
    if (data != NULL)
        return MHD_YES;
    c->stage = HTTPD_WHOLE;
    return service->on_end(c);
}

/* What all requests up to the present one have taken. libmicrohttpd may have read a part of the
 * next one, which is included where nobody counts: with TLS, and in the framing of chunks. */
static uint64_t read_until_now(const struct httpd_conn *c)
{
    const union MHD_ConnectionInfo *head =
        MHD_get_connection_info(c->mhd, MHD_CONNECTION_INFO_REQUEST_HEADER_SIZE);

    if (c->tls != NULL || conn_is_chunked(c))
        return conn_input_read(c);
    return c->read_before + (head != NULL ? head->header_size : 0) + c->body_bytes;
}

void conn_request_done(struct httpd_conn *c)
{
    c->worker->server->conf.service->on_done(c);
    c->had_request = true;
    c->body_bytes = 0;
    buf_shrink(&c->target, CONN_KEEP_BYTES);
    buf_shrink(&c->head, CONN_KEEP_BYTES);
    c->stage = HTTPD_IDLE;
    c->since_s = c->worker->now_s;
    if (c->worker->draining)
        httpd_end_input(c);
}

static void on_completed(void *daemon, struct MHD_Connection *mhd, void **request,
                         enum MHD_RequestTerminationCode why)
{
    struct httpd_conn *c = *request;

    (void)daemon;
    (void)mhd;
    if (c == NULL)
        return;
    *request = NULL;
    CP_ASSERT(!c->suspended);
    /* What libmicrohttpd refuses by itself, with a page of its own. */
    if (c->stage < HTTPD_WHOLE && why == MHD_REQUEST_TERMINATED_WITH_ERROR)
        c->lingers = true;
    c->read_before = read_until_now(c);
    conn_request_done(c);
}

/* libmicrohttpd 0.9.75 forgets that there is something left to do. A connection that is to be
 * closed is freed when it is looked at the next time: if it is ready, if it is the one that was
 * silent longest, or if it has a time-out of its own. */
void httpd_response_ends(struct httpd_conn *c, bool closes)
{
    if (c->direct)
        return;
    if (closes)
        (void)MHD_set_connection_option(c->mhd, MHD_CONNECTION_OPTION_TIMEOUT,
                                        c->worker->server->conf.idle_timeout_s + 1);
    c->daemon->again = true;
}

/* ---- the daemon ---- */

static void on_log(void *daemon, const char *fmt, va_list args)
{
    struct httpd_daemon *d = daemon;

    library_refusal_find(d, fmt, args);
    log_of_library(&d->worker->server->library, fmt, args);
}

static struct MHD_Daemon *daemon_new(struct httpd_daemon *d)
{
    const struct httpd_conf *conf = &d->worker->server->conf;

    /* clang-format off */
    return MHD_start_daemon(
        MHD_USE_EPOLL | MHD_USE_TURBO | MHD_ALLOW_SUSPEND_RESUME | MHD_USE_NO_LISTEN_SOCKET | MHD_USE_ERROR_LOG |
            (conf->own_date ? (unsigned)MHD_USE_SUPPRESS_DATE_NO_CLOCK : 0) | (d->tls ? (unsigned)MHD_USE_TLS : 0),
        0, NULL, NULL, on_request, d,
        MHD_OPTION_EXTERNAL_LOGGER, on_log, d, /* first: the other options may complain */
        MHD_OPTION_URI_LOG_CALLBACK, on_target, d,
        MHD_OPTION_NOTIFY_COMPLETED, on_completed, d,
        MHD_OPTION_NOTIFY_CONNECTION, conn_on_connection, d,
        MHD_OPTION_CONNECTION_MEMORY_LIMIT, conf->buffer_bytes,
        MHD_OPTION_CONNECTION_LIMIT, conf->connections_max + EVENTS_A_PASS, /* refusing is ours */
        MHD_OPTION_CONNECTION_TIMEOUT, conf->idle_timeout_s,
#if MHD_VERSION >= 0x01000100
        /* Nearly all checks are ours, the same for every version. At -3 it would take a blank before
         * the colon out of a header's name without telling; -2 refuses that, and a missing Host. */
        MHD_OPTION_CLIENT_DISCIPLINE_LVL, -2,
#else
        MHD_OPTION_STRICT_FOR_CLIENT, 0,
#endif
        d->tls ? MHD_OPTION_HTTPS_CERT_CALLBACK : MHD_OPTION_END, tls_no_certificate,
        MHD_OPTION_END);
    /* clang-format on */
}

static void on_ready(struct httpd_event *e, uint32_t events)
{
    (void)events;
    CP_CONTAINER_OF(e, struct httpd_daemon, event)->due = true;
}

static int daemon_start(struct httpd_daemon *d, struct err *e)
{
    const char *name = d->worker->server->conf.name;

    d->mhd = daemon_new(d);
    if (d->mhd == NULL)
        return err_set(e, -ENOMEM, "%s: libmicrohttpd does not start%s", name,
                       d->tls && MHD_is_feature_supported(MHD_FEATURE_TLS) != MHD_YES
                           ? ": it was built without TLS"
                           : "");

    const union MHD_DaemonInfo *info = MHD_get_daemon_info(d->mhd, MHD_DAEMON_INFO_EPOLL_FD);
    struct epoll_event ev = {.events = EPOLLIN, .data.ptr = &d->event};

    CP_ASSERT(info != NULL && info->epoll_fd >= 0);
    if (epoll_ctl(d->worker->epoll_fd, EPOLL_CTL_ADD, info->epoll_fd, &ev) < 0)
        return err_sys(e, errno, "%s: epoll", name);
    return 0;
}

int daemons_start(struct httpd_worker *w, struct err *e)
{
    int rc = 0;

    for (unsigned i = 0; i < w->n_daemons && rc == 0; i++) {
        struct httpd_daemon *d = &w->daemons[i];

        d->event.ready = on_ready;
        d->worker = w;
        d->tls = i > 0;
        list_init(&d->coming);
        rc = daemon_start(d, e);
    }
    return rc;
}

void daemons_stop(struct httpd_worker *w)
{
    for (unsigned i = w->n_daemons; i-- > 0;) {
        if (w->daemons[i].mhd != NULL)
            MHD_stop_daemon(w->daemons[i].mhd);
        w->daemons[i].mhd = NULL;
    }
}

static int wait_ms(const struct httpd_daemon *d)
{
    MHD_UNSIGNED_LONG_LONG ms;

    if (d->again)
        return 0;
    if (MHD_get_timeout(d->mhd, &ms) != MHD_YES)
        return -1;
    return ms > INT_MAX ? INT_MAX : (int)ms;
}

int daemons_wait_ms(const struct httpd_worker *w)
{
    int wait = wait_ms(&w->daemons[0]);

    for (unsigned i = 1; i < w->n_daemons; i++) {
        int ms = wait_ms(&w->daemons[i]);

        if (ms >= 0 && (wait < 0 || ms < wait))
            wait = ms;
    }
    return wait;
}

/* A request takes two or three rounds (answered, finished, next head looked for), which need not be
 * a pass each. */
static void run(struct httpd_daemon *d)
{
    const struct httpd_service *service = d->worker->server->conf.service;

    d->due = false;
    for (unsigned round = 0; round == 0 || (round < ROUNDS && wait_ms(d) == 0); round++) {
        d->again = false;
        /* Time-out 0: with another one it could sleep on 128 ready events. */
        (void)MHD_run_wait(d->mhd, 0);
        if (service->on_served != NULL)
            service->on_served(d->worker);
        conns_forget_refused(d);
        if (d->tls)
            tls_handshakes_suspend(d);
    }
}

void daemons_run(struct httpd_worker *w)
{
    w->passes++;
    if (w->n_daemons > 1)
        tls_begin_next(w);
    for (unsigned i = 0; i < w->n_daemons; i++) {
        struct httpd_daemon *d = &w->daemons[i];

        /* It may have connections to close of which no descriptor tells. */
        if (d->due || w->draining || (!d->tls && d->n_conns > 0) || !list_empty(&d->coming) ||
            wait_ms(d) == 0)
            run(d);
    }
}
