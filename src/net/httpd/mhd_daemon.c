/* mhd_daemon: libmicrohttpd's options, and its callbacks for requests. It has no threads here:
 * it works only in daemon_run. */
#include "net/httpd/mhd_priv.h"

#include <errno.h>
#include <limits.h>
#include <string.h>
#include <sys/epoll.h>

#define ROUNDS 5 /* in one pass */

/* ---- requests ---- */

static void *on_target(void *daemon, const char *uri, struct MHD_Connection *mhd)
{
    const union MHD_ConnectionInfo *info =
        MHD_get_connection_info(mhd, MHD_CONNECTION_INFO_SOCKET_CONTEXT);
    struct conn *c = info != NULL ? info->socket_context : NULL;

    (void)daemon;
    if (c == NULL)
        return NULL; /* which closes the connection */
    if (uri == NULL)
        uri = "";
    buf_add(&c->head, uri, strlen(uri));
    c->library.target_end = (uintptr_t)uri + c->head.len;
    c->pub.stage = HTTPD_HEAD;
    c->pub.since_s = c->loop->pub.now_s;

    /* Its own, writable read buffer: nothing is left of the query that it could split into its
     * pool. */
    char *query = strchr((char *)(uintptr_t)uri, '?');

    if (query != NULL)
        query[1] = '\0';
    return c;
}

/* The request is whole. Called again when a waiting one is woken. */
static enum MHD_Result answer(struct conn *c)
{
    if (c->pub.stage == HTTPD_BODY)
        conn_take_end(c);
    if (c->aborted)
        return MHD_NO;
    if (c->pub.stage == HTTPD_RESPONDING)
        return MHD_queue_response(c->library.mhd, c->library.status, c->library.response);
    library_suspend(c);
    return MHD_YES;
}

static enum MHD_Result on_request(void *daemon, struct MHD_Connection *mhd, const char *url,
                                  const char *method, const char *version, const char *data,
                                  size_t *size, void **request)
{
    struct conn *c = *request;

    (void)daemon;
    (void)mhd;
    (void)url;
    if (c == NULL || c->aborted)
        return MHD_NO;
    if (c->library.whole)
        return answer(c);
    if (c->pub.stage == HTTPD_HEAD) {
        library_take_head(c, method, version);
        c->library.whole = c->skips_body && !c->aborted;
        if (c->library.whole)
            return answer(c);
    } else if (*size > 0) {
        conn_take_body(c, span_make(data, *size));
        *size = 0;
        if (c->paused && !c->aborted)
            library_suspend(c);
    } else {
        /* The next call answers. If this one suspended the connection, libmicrohttpd would read
         * when it is resumed, and drop the response to a client that has ended its input.
         * Version 0.9.75 shows DATA of the next request after a needless "100 Continue". */
        c->library.whole = data == NULL;
        if (c->library.whole && !library_trailers_are_whole(c, method))
            c->closes = c->lingers = true;
    }
    return c->aborted ? MHD_NO : MHD_YES;
}

/* What all requests up to the present one have taken. libmicrohttpd may have read a part of the
 * next one, which is included where nobody counts: in the framing of chunks. */
static uint64_t read_until_now(const struct conn *c)
{
    const union MHD_ConnectionInfo *head =
        MHD_get_connection_info(c->library.mhd, MHD_CONNECTION_INFO_REQUEST_HEADER_SIZE);

    if (library_is_chunked(c))
        return library_input_read(c);
    return c->library.read_before + (head != NULL ? head->header_size : 0) + c->pub.body_bytes;
}

static void on_completed(void *daemon, struct MHD_Connection *mhd, void **request,
                         enum MHD_RequestTerminationCode why)
{
    struct conn *c = *request;

    (void)daemon;
    (void)mhd;
    if (c == NULL)
        return;
    *request = NULL;
    CP_ASSERT(!c->library.suspended);
    /* What libmicrohttpd refuses by itself, with a page of its own. */
    if (c->pub.stage < HTTPD_WAITING && !c->aborted && why == MHD_REQUEST_TERMINATED_WITH_ERROR)
        c->lingers = true;
    c->library.read_before = read_until_now(c);
    if (c->library.response != NULL)
        MHD_destroy_response(c->library.response);
    c->library.response = NULL;
    c->library.whole = false;
    conn_request_done(c);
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
            MHD_USE_SUPPRESS_DATE_NO_CLOCK,
        0, NULL, NULL, on_request, d,
        MHD_OPTION_EXTERNAL_LOGGER, on_log, d, /* first: the other options may complain */
        MHD_OPTION_URI_LOG_CALLBACK, on_target, d,
        MHD_OPTION_NOTIFY_COMPLETED, on_completed, d,
        MHD_OPTION_NOTIFY_CONNECTION, library_on_connection, d,
        MHD_OPTION_CONNECTION_MEMORY_LIMIT, conf->head_bytes + LIMIT_HEAD_ROOM,
        MHD_OPTION_CONNECTION_LIMIT, conf->connections_max + EVENTS_A_PASS, /* refusing is ours */
        MHD_OPTION_CONNECTION_TIMEOUT, conf->idle_timeout_s,
#if MHD_VERSION >= 0x01000100
        /* Nearly all checks are ours, the same for every version. At -3 it would take a blank before
         * the colon out of a header's name without telling; -2 refuses that, and a missing Host. */
        MHD_OPTION_CLIENT_DISCIPLINE_LVL, -2,
#else
        MHD_OPTION_STRICT_FOR_CLIENT, 0,
#endif
        MHD_OPTION_END);
    /* clang-format on */
}

/* The descriptor only ends the worker's wait: daemon_run comes in each pass. */
static void on_ready(struct httpd_event *e, uint32_t events)
{
    (void)e;
    (void)events;
}

int daemon_start(struct loop *w, struct err *e)
{
    struct httpd_daemon *d = &w->daemon;
    const char *name = w->server->conf.name;

    d->event.ready = on_ready;
    d->worker = w;
    list_init(&d->coming);
    d->mhd = daemon_new(d);
    if (d->mhd == NULL)
        return err_set(e, -ENOMEM, "%s: libmicrohttpd does not start", name);

    const union MHD_DaemonInfo *info = MHD_get_daemon_info(d->mhd, MHD_DAEMON_INFO_EPOLL_FD);
    struct epoll_event ev = {.events = EPOLLIN, .data.ptr = &d->event};

    CP_ASSERT(info != NULL && info->epoll_fd >= 0);
    if (epoll_ctl(w->epoll_fd, EPOLL_CTL_ADD, info->epoll_fd, &ev) < 0)
        return err_sys(e, errno, "%s: epoll", name);
    return 0;
}

void daemon_stop(struct loop *w)
{
    if (w->daemon.mhd != NULL)
        MHD_stop_daemon(w->daemon.mhd);
    w->daemon.mhd = NULL;
}

int daemon_wait_ms(const struct loop *w)
{
    const struct httpd_daemon *d = &w->daemon;
    MHD_UNSIGNED_LONG_LONG ms;

    if (d->again)
        return 0;
    if (d->n_conns == 0 || MHD_get_timeout(d->mhd, &ms) != MHD_YES)
        return -1;
    return ms > INT_MAX ? INT_MAX : (int)ms;
}

/* A request takes three or four rounds (read, answered, finished, next head looked for), which need
 * not be a pass each. */
void daemon_run(struct loop *w)
{
    struct httpd_daemon *d = &w->daemon;

    /* It may have connections to close of which no descriptor tells. */
    if (d->n_conns == 0 && !d->again)
        return;
    for (unsigned round = 0; round == 0 || (round < ROUNDS && daemon_wait_ms(w) == 0); round++) {
        d->again = false;
        /* Time-out 0: with another one it could sleep on 128 ready events. */
        (void)MHD_run_wait(d->mhd, 0);
        if (w->service->on_served != NULL)
            w->service->on_served(&w->pub);
        library_forget_refused(d);
    }
}

const char *httpd_library_version(void)
{
    return MHD_get_version();
}
