/* worker_mail: what a worker does besides requests: mail from the engine, watches, draining. */
#include "server/clients/client_watch.h"
#include "server/clients/reply.h"
#include "server/clients/request.h"

#include "base/mem.h"

#define RING_AFTER 32 /* requests for the engine that one wake-up is saved for, at most */

static struct worker *of(struct httpd_worker *loop)
{
    return CP_CONTAINER_OF(loop, struct worker, loop);
}

void worker_init(struct worker *w, struct http_server *s)
{
    w->server = s;
    w->out_last = &w->out_first;
    list_init(&w->watches_idle);
    list_init(&w->watches_due);
    list_init(&w->watches_blocked);
    list_init(&w->watches_behind);
}

void worker_fini(struct worker *w)
{
    api_accounts_forget(&w->judged);
}

static void ring(struct worker *w)
{
    if (w->unrung == 0)
        return;
    w->unrung = 0;
    engine_ring(w->server->api->engine);
}

void worker_gave(struct worker *w)
{
    if (++w->unrung >= RING_AFTER)
        ring(w);
}

static struct client_watch *watch_of(struct mail *m)
{
    return CP_CONTAINER_OF(m, struct client_watch, stream.watch.mail);
}

static void take_events(struct delivery *d)
{
    for (unsigned i = 0; i < d->n; i++) {
        if (d->items[i].event != NULL)
            client_watch_event(d->items[i].watch, d->items[i].event);
        else
            client_watch_ended(d->items[i].watch);
    }
    mem_free(d);
}

void worker_on_mail(struct httpd_worker *worker, struct mail *first)
{
    struct worker *w = of(worker);

    /* Behind taking it: what the accounts of its time forbid is not sent. */
    if (w->watches > 0)
        client_watches_judge(w);
    for (struct mail *m = first, *next; m != NULL; m = next) {
        next = m->next;
        switch ((enum worker_mail)m->kind) {
        case MAIL_WRITTEN:
            request_written(CP_CONTAINER_OF(m, struct proposal, mail));
            break;
        case MAIL_CONFIRMED:
            request_confirmed(CP_CONTAINER_OF(m, struct quorum_read, mail));
            break;
        case MAIL_PROVED:
            request_proved(CP_CONTAINER_OF(m, struct secret, mail));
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
    client_watches_run(w);
}

static void drain_sockets(struct list *watches)
{
    LIST_FOREACH_SAFE (at, tmp, watches) {
        struct client_watch *s = CP_CONTAINER_OF(at, struct client_watch, place);

        if (s->fd >= 0)
            client_watch_drain(s);
    }
}

static void follow_drain(struct worker *w)
{
    if (!w->drained) {
        w->drained = true;
        LIST_FOREACH_SAFE (at, tmp, &w->loop.conns) {
            request_drain(CP_CONTAINER_OF(at, struct request, conn.place));
        }
        drain_sockets(&w->watches_idle);
        drain_sockets(&w->watches_due);
        drain_sockets(&w->watches_blocked);
        drain_sockets(&w->watches_behind);
    }
    if (!w->cut && atomic_load(&w->server->cut)) {
        w->cut = true;
        LIST_FOREACH (at, &w->loop.conns) {
            request_cut(CP_CONTAINER_OF(at, struct request, conn.place));
        }
    }
}

void worker_on_pass(struct httpd_worker *worker)
{
    struct worker *w = of(worker);
    time_t now = time(NULL);

    w->complete = w->complete_next;
    w->complete_next = atomic_load(&w->told);
    if (now != w->date_s) {
        w->date_s = now;
        reply_date(w->date, now);
        if (w->watches > 0 && !worker->draining)
            client_watches_judge(w);
        client_watches_second(w);
    }
    if (worker->draining)
        follow_drain(w);
    client_watches_run(w);
}

/* Tells http_server_drain how far this worker has come; each step once. */
static void tell_settled(struct worker *w)
{
    struct http_server *s = w->server;
    enum settled now = SETTLED_NOT;

    if (w->loop.awaited == 0 && w->replying == 0)
        now = SETTLED_ALL;
    else if (w->cut && w->watches == 0)
        now = SETTLED_CUT;
    if (now <= w->settled)
        return;
    pthread_mutex_lock(&s->lock);
    while (w->settled < now)
        s->n_settled[++w->settled]++;
    pthread_cond_signal(&s->settle);
    pthread_mutex_unlock(&s->lock);
}

void worker_on_served(struct httpd_worker *worker)
{
    struct worker *w = of(worker);

    /* Once for all that this round has for the engine: what comes together is one turn of it and
     * one write of the log. */
    ring(w);
    if (!list_empty(&w->watches_due) || !list_empty(&w->watches_behind))
        mailbox_wake(&worker->mailbox); /* no sleep before their turn */
    if (worker->draining)
        tell_settled(w);
}
