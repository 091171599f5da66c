/* worker_loop: the workers' threads and their loop. */
#include "base/descriptors.h"
#include "base/mem.h"
#include "base/thread.h"
#include "net/httpd/httpd_priv.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/epoll.h>
#include <time.h>
#include <unistd.h>

#define EVENTS_A_PASS 64
#define LOOK_MS       1000 /* how often time-outs are looked at */
#define DRAIN_MS      20   /* the same while draining */
#define STUCK_MS      (2 * LIMIT_DEADLINE_MS)

/* Messages of libmicrohttpd about this machine or this program. All others are about what a client
 * sent, or that it left: anybody can cause them. */
static const char *const warnings[] = {
    "Application used", "Attempted to",    "Call to epoll", "Error allocating", "Failed to init",
    "Failed to setup",  "Failed to start", "WARNING",       "rong status code", NULL,
};

static enum phase phase_of(const struct httpd *h)
{
    return (enum phase)atomic_load_explicit(&h->phase, memory_order_acquire);
}

/* ---- a pass ---- */

static int wait_ms(struct loop *w)
{
    bool has_orphans = w->orphans.new_bytes + w->orphans.old_bytes > 0;
    int wait = w->n_sockets > 0 || has_orphans ? LOOK_MS : -1;
    int pause = w->pub.number == 0 ? accept_resume(w->server) : -1;

    if (!list_empty(&w->tls_ready) || !list_empty(&w->daemons_due))
        return 0;
    if (w->pub.draining)
        wait = DRAIN_MS;
    else if (w->pub.look_ms > 0)
        wait = (int)w->pub.look_ms;
    return pause >= 0 && (wait < 0 || wait > pause) ? pause : wait;
}

static uint64_t clock_s(const struct httpd *h)
{
    struct timespec t = {0};

    if (h->conf.clock != NULL)
        return clock_mono_ns(h->conf.clock) / NS_PER_S;
    clock_gettime(CLOCK_MONOTONIC_COARSE, &t);
    return (uint64_t)t.tv_sec;
}

static void tick(struct loop *w)
{
    LIST_FOREACH (at, &w->pub.conns) {
        conn_tick(CP_CONTAINER_OF(at, struct conn, pub.place));
    }
    tls_cut_slow(w);
    send_queue_expire_orphans(w);
    daemons_tick(w);
}

static void raise_phase(struct httpd *h, enum phase to)
{
    atomic_store_explicit(&h->phase, to, memory_order_release);
    for (unsigned i = 0; i < h->conf.workers && h->workers[i] != NULL; i++)
        mailbox_wake(&h->workers[i]->pub.mailbox);
}

/* The start of the drain has spared those that had just got a response. */
static void end_spared_connections(struct loop *w)
{
    LIST_FOREACH (at, &w->pub.conns) {
        struct conn *c = CP_CONTAINER_OF(at, struct conn, pub.place);

        if (c->awaits_next && c->pub.stage == HTTPD_IDLE && !conn_is_new(c)) {
            c->awaits_next = false;
            conn_end_input(c);
        }
    }
}

static void follow_phase(struct loop *w)
{
    struct httpd *h = w->server;

    if (phase_of(h) == PHASE_OPEN)
        return;
    if (!w->pub.draining) {
        w->pub.draining = true;
        if (w->pub.number == 0)
            accept_drain(h);
        if (!h->conf.answers_last)
            tls_end(w);
        linger_end(w);
        LIST_FOREACH (at, &w->pub.conns) {
            struct conn *c = CP_CONTAINER_OF(at, struct conn, pub.place);

            if (c->in_handshake ? !h->conf.answers_last
                                : c->pub.stage == HTTPD_IDLE && !conn_is_new(c))
                conn_end_input(c);
        }
    }
    end_spared_connections(w);
    if (w->pub.number == 0 && phase_of(h) == PHASE_STOP && accept_end(h))
        raise_phase(h, PHASE_CLOSED);
}

static void take_socket(struct loop *w, struct accepted *s)
{
    bool closes = w->pub.draining && !w->server->conf.answers_last;

    w->n_sockets++;
    if (s->tls && !closes) {
        tls_accept(w, s);
        return;
    }
    if (closes)
        socket_close(w, s->fd);
    else
        conn_begin(w, s, false);
    mem_free(s);
}

static void take_mail(struct loop *w)
{
    struct mail *m = mailbox_take(&w->pub.mailbox), *first = NULL, **last = &first;

    while (m != NULL) {
        struct mail *next = m->next;

        if (m->kind == 0) {
            take_socket(w, CP_CONTAINER_OF(m, struct accepted, mail));
        } else {
            *last = m;
            last = &m->next;
        }
        m = next;
    }
    *last = NULL;
    if (first != NULL)
        w->service->on_mail(&w->pub, first);
}

static void on_mail_event(struct httpd_event *e, uint32_t events)
{
    (void)events;
    mailbox_sleep_end(&CP_CONTAINER_OF(e, struct loop, mail_came)->pub.mailbox);
}

static void pass(struct loop *w)
{
    const struct httpd_service *service = w->service;
    struct epoll_event ev[EVENTS_A_PASS];
    int wait = wait_ms(w);
    uint64_t before_s = w->pub.now_s;

    if (wait != 0 && !mailbox_sleep_begin(&w->pub.mailbox))
        wait = 0;

    int n = epoll_wait(w->epoll_fd, ev, EVENTS_A_PASS, wait);

    /* As mailbox_sleep_end, without the read of an eventfd that may hold nothing. */
    atomic_store(&w->pub.mailbox.asleep, false);
    for (int i = 0; i < n; i++) {
        struct httpd_event *e = ev[i].data.ptr;

        e->ready(e, ev[i].events);
    }
    follow_phase(w);
    w->pub.now_s = clock_s(w->server);
    if (service->on_pass != NULL)
        service->on_pass(&w->pub);
    take_mail(w);
    if (service->on_served != NULL)
        service->on_served(&w->pub);
    w->passes++;
    tls_begin_next(w);
    daemons_run(w);
    if (w->pub.now_s != before_s)
        tick(w); /* last, so that nobody is judged before their input is read */
    linger_cut(w);
}

/* ---- the thread ---- */

/* Is there something to be answered before the end? */
static bool has_work(const struct loop *w)
{
    if (w->pub.awaited > 0 || !w->server->conf.answers_last)
        return w->pub.awaited > 0;
    LIST_FOREACH (at, &w->pub.conns) {
        if (conn_is_new(CP_CONTAINER_OF(at, struct conn, pub.place)))
            return true;
    }
    return tls_has_new(w);
}

static void *worker_main(void *worker)
{
    struct loop *w = worker;
    const struct httpd *h = w->server;
    uint64_t stopped_ns = 0;
    bool closed = false; /* before the last pass: it has taken all connections */

    while (!closed || has_work(w)) {
        closed = phase_of(h) == PHASE_CLOSED;
        pass(w);
        if (phase_of(h) < PHASE_STOP)
            continue;
        if (stopped_ns == 0)
            stopped_ns = clock_mono_ns(&clock_system);
        if (clock_mono_ns(&clock_system) - stopped_ns > STUCK_MS * (uint64_t)NS_PER_MS)
            break;
    }
    if (w->pub.awaited > 0) {
        log_error(
            h->stuck_event, LOG_U("worker", w->pub.number), LOG_U("awaited", w->pub.awaited),
            LOG_S("do",
                  "if this recurs, other than after the removal of this member, check the disk"));
        return w; /* other threads may still call back: nothing of this worker can be freed */
    }
    tls_end(w);
    if (h->conf.service->on_pass != NULL)
        h->conf.service->on_pass(&w->pub);
    daemons_tick(w);
    daemons_run(w); /* sends the last responses */
    LIST_FOREACH (at, &w->pub.conns) {
        httpd_close(CP_CONTAINER_OF(at, struct httpd_conn, place));
    }
    daemons_run(w); /* libmicrohttpd's lists of suspended connections must be empty */
    daemons_stop(w);
    return NULL;
}

static int worker_new(struct httpd *h, unsigned number, struct err *e)
{
    struct loop *w = mem_zalloc(offsetof(struct loop, pub) + h->conf.service->worker_bytes);
    int rc = mailbox_init(&w->pub.mailbox, LIMIT_ENGINE_MAIL);

    if (rc < 0) {
        mem_free(w);
        return err_sys(e, -rc, "%s: eventfd", h->conf.name);
    }
    h->workers[number] = w;
    w->server = h;
    w->service = h->conf.service;
    w->pub.ctx = h->conf.ctx;
    w->pub.number = number;
    w->epoll_fd = -1;
    w->mail_came.ready = on_mail_event;
    list_init(&w->pub.conns);
    list_init(&w->tls_accepted);
    list_init(&w->tls_ready);
    list_init(&w->lingering);
    list_init(&w->daemons);
    list_init(&w->daemons_due);
    return 0;
}

static void worker_free(struct loop *w)
{
    struct mail *m = mailbox_take(&w->pub.mailbox);

    while (m != NULL) {
        struct accepted *s = CP_CONTAINER_OF(m, struct accepted, mail);

        CP_ASSERT(m->kind == 0); /* all else has been waited for */
        m = m->next;
        close(s->fd);
        mem_free(s);
    }
    daemons_stop(w);
    if (w->epoll_fd >= 0)
        close(w->epoll_fd);
    mailbox_fini(&w->pub.mailbox);
    buf_fini(&w->headers);
    buf_fini(&w->date);
    mem_free(w);
}

static int worker_prepare(struct loop *w, struct err *e)
{
    struct epoll_event ev = {.events = EPOLLIN, .data.ptr = &w->mail_came};

    w->epoll_fd = epoll_create1(EPOLL_CLOEXEC);
    if (w->epoll_fd < 0 || epoll_ctl(w->epoll_fd, EPOLL_CTL_ADD, w->pub.mailbox.wake_fd, &ev) < 0)
        return err_sys(e, errno, "%s: epoll", w->server->conf.name);
    return daemons_start(w, e);
}

static int worker_start(struct loop *w, struct err *e)
{
    char name[16];

    snprintf(name, sizeof(name), "%s %u", w->server->conf.name, w->pub.number);
    return thread_start(&w->thread, name, worker_main, w, e);
}

/* ---- the server ---- */

/* A socket that is listed twice becomes one listener. */
static void take_listeners(struct httpd *h, const struct httpd_conf *conf)
{
    h->conf.n_listen = 0;
    for (unsigned i = 0; i < conf->n_listen; i++) {
        bool tls = conf->listen_tls != NULL && conf->listen_tls[i];
        struct listener *l = h->listeners;

        while (l->server != NULL && l->fd != conf->listen_fds[i])
            l++;
        h->conf.n_listen += l->server == NULL;
        l->server = h;
        l->fd = conf->listen_fds[i];
        l->tls = l->tls || tls;
        l->plain = l->plain || !tls;
        l->kept = conf->listen_kept != NULL && conf->listen_kept[i];
    }
}

int httpd_new(struct httpd **out, const struct httpd_conf *conf, struct err *e)
{
    struct httpd *h = mem_zalloc(sizeof(*h));
    int rc = 0;

    h->conf = *conf;
    snprintf(h->accept_event, sizeof(h->accept_event), "%s.accept", conf->name);
    snprintf(h->stuck_event, sizeof(h->stuck_event), "%s.stuck", conf->name);
    snprintf(h->library_event, sizeof(h->library_event), "%s.library", conf->name);
    h->library = (struct log_library){.event = h->library_event, .warnings = warnings};
    h->listeners = mem_zalloc((conf->n_listen + 1) * sizeof(h->listeners[0]));
    take_listeners(h, conf);
    h->workers = mem_zalloc(conf->workers * sizeof(struct loop *));
    for (unsigned i = 0; i < conf->workers && rc == 0; i++)
        rc = worker_new(h, i, e);
    if (rc != 0)
        httpd_free(h);
    else
        *out = h;
    return rc;
}

struct httpd_worker *httpd_worker(struct httpd *h, unsigned i)
{
    return &h->workers[i]->pub;
}

int httpd_watch_own(struct httpd_worker *w, int fd, struct httpd_event *e, uint32_t events)
{
    const struct loop *loop = CP_CONTAINER_OF(w, struct loop, pub);
    struct epoll_event ev = {.events = events, .data.ptr = e};

    return epoll_ctl(loop->epoll_fd, EPOLL_CTL_ADD, fd, &ev) < 0 ? -errno : 0;
}

int httpd_start(struct httpd *h, struct err *e)
{
    unsigned running = 0;
    int rc = 0;

    for (unsigned i = 0; i < h->conf.workers && rc == 0; i++)
        rc = worker_prepare(h->workers[i], e);
    h->descriptors_max = (int)descriptors_max(h->conf.descriptors_kept);
    h->refusal_descriptors_max = (int)descriptors_max(h->conf.descriptors_kept * 3 / 4);
    if (rc == 0)
        rc = accept_begin(h, e);
    while (rc == 0 && running < h->conf.workers) {
        rc = worker_start(h->workers[running], e);
        running += rc == 0;
    }
    h->started = rc == 0;
    if (rc != 0) {
        raise_phase(h, PHASE_STOP);
        for (unsigned i = 0; i < running; i++)
            pthread_join(h->workers[i]->thread, NULL);
    }
    return rc;
}

void httpd_drain(struct httpd *h)
{
    raise_phase(h, PHASE_DRAIN);
}

bool httpd_stop(struct httpd *h)
{
    bool stuck = false;

    if (h->started) {
        raise_phase(h, PHASE_STOP);
        for (unsigned i = 0; i < h->conf.workers; i++) {
            void *left;

            pthread_join(h->workers[i]->thread, &left);
            stuck = stuck || left != NULL;
        }
    }
    return !stuck;
}

void httpd_free(struct httpd *h)
{
    if (h == NULL)
        return;
    for (unsigned i = 0; i < h->conf.workers && h->workers[i] != NULL; i++)
        worker_free(h->workers[i]);
    mem_free(h->workers);
    mem_free(h->listeners);
    mem_free(h);
}

void httpd_stats(struct httpd *h, struct httpd_stats *out)
{
    out->connections = atomic_load_explicit(&h->connections, memory_order_relaxed);
    out->refused = atomic_load_explicit(&h->refused, memory_order_relaxed);
    out->handshakes = atomic_load_explicit(&h->handshakes, memory_order_relaxed);
    out->handshakes_failed = atomic_load_explicit(&h->handshakes_failed, memory_order_relaxed);
}
