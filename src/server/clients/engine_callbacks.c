/* engine_callbacks: wake-ups between workers and the engine, each for much mail. The callbacks
 * collect the results of a turn for each worker, and http_server_turn_end wakes each once. */
#include "base/mem.h"
#include "server/clients/client_watch.h"
#include "server/clients/request.h"

#define RING_AFTER 32 /* requests for the engine that one wake-up is saved for, at most */

void worker_ring(struct worker *w)
{
    if (w->unrung == 0)
        return;
    w->unrung = 0;
    engine_ring(w->server->api->engine);
}

void worker_gave(struct worker *w)
{
    if (++w->unrung >= RING_AFTER)
        worker_ring(w);
}

static void gather(struct worker *w, struct mail *m, enum worker_mail kind)
{
    m->kind = kind;
    m->next = NULL;
    *w->out_last = m;
    w->out_last = &m->next;
}

static struct client_watch *watch_of(struct watch *watch)
{
    return CP_CONTAINER_OF(watch, struct client_watch, stream.watch);
}

void engine_callback_written(struct proposal *p)
{
    struct request *k = p->owner;

    gather(k->worker, &p->mail, MAIL_WRITTEN);
}

void engine_callback_confirmed(struct quorum_read *r)
{
    struct request *k = r->owner;

    gather(k->worker, &r->mail, MAIL_CONFIRMED);
}

void engine_callback_opened(struct watch *watch)
{
    /* Events that follow are not for a delivery that was begun before. */
    watch_of(watch)->worker->out_events = NULL;
    gather(watch_of(watch)->worker, &watch->mail, MAIL_OPENED);
}

void engine_callback_closed(struct watch *watch)
{
    gather(watch_of(watch)->worker, &watch->mail, MAIL_CLOSED);
}

static void deliver(struct client_watch *s, bool has_ended)
{
    struct worker *w = s->worker;
    struct delivery *d = w->out_events;

    if (d == NULL || d->n == DELIVERY_ITEMS) {
        d = mem_alloc_cached(sizeof(*d));
        d->n = 0;
        w->out_events = d;
        gather(w, &d->mail, MAIL_EVENTS);
    }
    d->items[d->n].watch = s;
    d->items[d->n].has_ended = has_ended;
    d->n++;
}

void engine_callback_wake(struct subscription *s)
{
    deliver(CP_CONTAINER_OF(s, struct client_watch, stream.watch.subscription), false);
}

void engine_callback_ended(struct watch *watch)
{
    deliver(watch_of(watch), true);
}

void http_server_turn_end(void *server, uint64_t index)
{
    struct http_server *s = server;

    for (unsigned i = 0; i < s->n_workers; i++) {
        struct worker *w = s->workers[i];
        struct mail *first = w->out_first;

        if (first != NULL) {
            w->out_first = NULL;
            w->out_last = &w->out_first;
            w->out_events = NULL;
            mailbox_post_chain(&w->loop.mailbox, first);
        }
        atomic_store(&w->told, index);
    }
}
