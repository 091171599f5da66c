/* service: all that httpd calls: the steps of a request, mail from the engine, and draining. */
#include "base/log.h"
#include "base/mem.h"
#include "base/memory/memory_advice.h"
#include "server/clients/answer_request.h"
#include "server/clients/client_watch.h"
#include "server/clients/memory_wait.h"
#include "server/clients/reply.h"
#include "server/clients/request_head.h"
#include "server/clients/request_log.h"

/* ---- requests ---- */

static bool is_full(void *server, unsigned connections)
{
    return http_server_is_full(server, connections);
}

static void on_refused(void *server)
{
    (void)server;
    log_seldom(
        LOG_WARN, "http.crowded", LOG_S("effect", "new connections are refused"),
        LOG_S("do", "raise --max-connections or the limit of open files, or " MEMORY_ADVICE));
}

static void on_head(struct httpd_conn *conn, const struct httpd_head *head)
{
    struct request *k = request_new(conn);

    k->announced_bytes = head->body_bytes;
    if (request_head_take(k, head) && head->body_bytes > LIMIT_DRAIN_BYTES) {
        k->too_large = true;
        httpd_skip_body(conn);
    }
}

static void on_body(struct httpd_conn *conn, struct span bytes)
{
    struct request *k = client_of(conn)->request;

    if (conn->body_bytes > LIMIT_DRAIN_BYTES) {
        reply_to_endless(k);
    } else if (!request_add_body(k, bytes)) {
        if (memory_wait_begin(k, &k->body_memory)) {
            httpd_defer_body(conn);
            return;
        }
        k->crowded_out = true;
        request_drop_body(k);
    }
}

static void on_end(struct httpd_conn *conn)
{
    answer_request(client_of(conn)->request);
}

static enum httpd_next on_room(struct httpd_conn *conn, struct httpd_bytes *piece)
{
    const struct client *c = client_of(conn);

    return c->watch != NULL ? client_watch_next_line(c->watch, piece)
                            : reply_next_piece(c->request, piece);
}

static void on_hangup(struct httpd_conn *conn)
{
    const struct client *c = client_of(conn);

    if (c->watch != NULL)
        client_watch_hangup(c->watch);
    else if (c->request->read != NULL && c->request->read->has_timeout) /* which may be a day */
        atomic_store(&c->request->read->abandoned, true);
}

static void on_done(struct httpd_conn *conn)
{
    const struct client *c = client_of(conn);

    if (conn->refusal != 0)
        request_metrics_reply(&worker_of(conn->worker)->metrics, COUNTED_NOT, conn->refusal, 0);
    if (c->watch != NULL)
        client_watch_done(c->watch);
    else if (conn->stage == HTTPD_WAITING && c->request != NULL && c->request->status == 0 &&
             !c->request->work_memory.waits)
        request_abandon(c->request);
    if (c->request != NULL) {
        request_log_end(c->request);
        request_free(c->request);
    }
}

/* ---- the worker ---- */

void worker_init(struct worker *w, struct http_server *s)
{
    w->server = s;
    w->out_last = &w->out_first;
    list_init(&w->watches);
    list_init(&w->watches_due);
    list_init(&w->watches_behind);
    list_init(&w->watches_paused);
    list_init(&w->waits_over);
}

void worker_fini(struct worker *w)
{
    api_accounts_forget(&w->judged);
}

static struct client_watch *watch_of(struct mail *m)
{
    return CP_CONTAINER_OF(m, struct client_watch, stream.watch.mail);
}

static void take_events(struct delivery *d)
{
    for (unsigned i = 0; i < d->n; i++) {
        if (d->items[i].has_ended)
            client_watch_ended(d->items[i].watch);
        else
            client_watch_woken(d->items[i].watch);
    }
    mem_free_cached(d, sizeof(*d));
}

/* Frees K and returns true if nobody waits for its response any more. */
static bool free_abandoned(struct request *k)
{
    if (k->conn != NULL)
        return false;
    k->worker->loop.awaited--;
    if (k->read != NULL)
        api_read_forget(&k->read);
    request_free(k);
    return true;
}

static void take_written(struct proposal *p)
{
    if (!free_abandoned(p->owner)) {
        answer_written(p);
        return;
    }

    struct api_reply unsent = {0};

    api_write_reply(&p, &unsent);
    api_reply_fini(&unsent);
}

static void on_mail(struct httpd_worker *worker, struct mail *first)
{
    struct worker *w = worker_of(worker);

    for (struct mail *m = first, *next; m != NULL; m = next) {
        next = m->next;
        switch ((enum worker_mail)m->kind) {
        case MAIL_WRITTEN:
            take_written(CP_CONTAINER_OF(m, struct proposal, mail));
            break;
        case MAIL_CONFIRMED:
            if (!free_abandoned(CP_CONTAINER_OF(m, struct quorum_read, mail)->owner))
                answer_confirmed(CP_CONTAINER_OF(m, struct quorum_read, mail));
            break;
        case MAIL_PROVED:
            if (!free_abandoned(CP_CONTAINER_OF(m, struct secret, mail)->owner))
                answer_proved(CP_CONTAINER_OF(m, struct secret, mail));
            break;
        case MAIL_OPENED:
            client_watch_opened(watch_of(m));
            break;
        case MAIL_CLOSED:
            client_watch_closed(watch_of(m));
            break;
        case MAIL_EVENTS:
            take_events(CP_CONTAINER_OF(m, struct delivery, mail));
            break;
        }
    }
    /* After taking the news: what the accounts of its time forbid is not sent. */
    client_watches_judge(w);
    client_watches_run(w);
}

/* Closes C if its response keeps a version of the tree. */
static bool cut_pinned(struct client *c)
{
    if (c->request != NULL && c->request->listing != NULL &&
        api_listing_is_pinned(c->request->listing)) {
        api_listing_free(c->request->listing);
        c->request->listing = NULL;
    } else if (c->watch == NULL || c->watch->stream.pin == NULL) {
        return false;
    }
    httpd_close(&c->conn);
    return true;
}

static void give_pins_back(struct worker *w)
{
    LIST_FOREACH (at, &w->loop.conns) {
        if (cut_pinned(CP_CONTAINER_OF(at, struct client, conn.place)))
            log_seldom(LOG_WARN, "http.reader_cut",
                       LOG_S("reason", "a listing, backup or watch kept old data in memory"),
                       LOG_S("do", "repeat the request, or " MEMORY_ADVICE));
    }
}

/* Ends what would not end by itself; after the grace, all that reads the store. */
static void follow_drain(struct worker *w)
{
    w->cut = atomic_load(&w->server->cut);
    LIST_FOREACH (at, &w->loop.conns) {
        struct client *c = CP_CONTAINER_OF(at, struct client, conn.place);

        if (c->request != NULL && c->request->read != NULL)
            atomic_store(&c->request->read->abandoned, true);
        if (c->watch != NULL)
            client_watch_drain(c->watch);
        if (w->cut && !cut_pinned(c) && c->watch != NULL)
            httpd_close(&c->conn);
    }
}

static void on_pass(struct httpd_worker *worker)
{
    struct worker *w = worker_of(worker);

    w->complete = w->complete_next;
    w->complete_next = atomic_load(&w->told);
    client_watches_judge(w); /* events that have waited may be forbidden by now */
    /* Within a second, large values for stalled watchers could fill the memory. */
    if (worker->now_s != w->looked_s || w->event_bytes > watch_memory_of_worker(w)) {
        w->looked_s = worker->now_s;
        if (memory_wants_pins_back(w->server->conf.memory))
            give_pins_back(w);
        client_watches_tick(w);
    }
    if (worker->draining)
        follow_drain(w);
    client_watches_run(w);
}

static bool is_responding(const struct worker *w)
{
    LIST_FOREACH (at, &w->loop.conns) {
        if (CP_CONTAINER_OF(at, struct httpd_conn, place)->stage == HTTPD_RESPONDING)
            return true;
    }
    return false;
}

/* Tells http_server_drain how far this worker has come; each step once. */
static void tell_settled(struct worker *w)
{
    struct http_server *s = w->server;
    enum settled now = SETTLED_NOT;

    if (w->loop.awaited == 0 && !is_responding(w))
        now = SETTLED_ALL;
    else if (w->cut && w->held_watches == 0 && list_empty(&w->watches))
        now = SETTLED_CUT;
    if (now <= w->settled)
        return;
    pthread_mutex_lock(&s->lock);
    while (w->settled < now)
        s->n_settled[++w->settled]++;
    pthread_cond_signal(&s->settle);
    pthread_mutex_unlock(&s->lock);
}

static void on_served(struct httpd_worker *worker)
{
    struct worker *w = worker_of(worker);

    if (memory_wait_is_on(w)) {
        for (struct request *k; (k = memory_wait_next(w)) != NULL;)
            answer_again(k);
    }
    worker->look_ms = memory_wait_is_on(w) ? MEMORY_LOOK_MS : 0;
    /* Once for all that this round has for the engine: what comes together is one turn of it and
     * one write of the log. */
    worker_ring(w);
    if (client_watches_are_due(w))
        mailbox_wake(&worker->mailbox); /* no sleep before their turn */
    if (worker->draining)
        tell_settled(w);
}

const struct httpd_service client_service = {
    .worker_bytes = sizeof(struct worker),
    .conn_bytes = sizeof(struct client),
    .is_full = is_full,
    .on_refused = on_refused,
    .on_head = on_head,
    .on_body = on_body,
    .on_end = on_end,
    .on_room = on_room,
    .on_hangup = on_hangup,
    .on_done = on_done,
    .on_pass = on_pass,
    .on_mail = on_mail,
    .on_served = on_served,
};
