#include "http_engine.h"

#include "data/codec/command.h"
#include "data/codec/render.h"
#include "data/store/read.h"
#include "store_look.h"

#define EXISTED_SLOT   63
#define HISTORY_EVENTS 8 /* few: so that watches come too late for it */

static struct http_engine *of(struct engine *base)
{
    return CP_CONTAINER_OF(base, struct http_engine, base);
}

static bool existed(void *ctx, const struct event *event, struct span path)
{
    struct http_engine *e = ctx;
    const struct node *node;
    size_t cause_len;

    (void)event;

    const struct version *before = store_pin(e->base.store, EXISTED_SLOT);
    bool stood = read_find(before, path, &node, &cause_len) == V2_OK;

    store_unpin(e->base.store, EXISTED_SLOT);
    return stood;
}

void http_engine_init(struct http_engine *e)
{
    *e = (struct http_engine){0};
    fake_engine_init(&e->base);
    e->base.shared = true;
    e->hub = hub_new(HISTORY_EVENTS, 0, existed, e);
    e->last = &e->first;
    pthread_mutex_init(&e->lock, NULL);
}

void http_engine_fini(struct http_engine *e)
{
    CP_ASSERT(e->proposals == 0 && hub_watchers(e->hub) == 0);
    store_check(e->base.store);
    hub_free(e->hub);
    fake_engine_fini(&e->base);
    pthread_mutex_destroy(&e->lock);
}

/* The change R becomes the published version. Gives its event. */
static struct event *publish(struct http_engine *e, const struct store_result *r)
{
    struct event *event = render_event(r, (struct render_time){e->base.now_ns, 0});

    hub_publish(e->hub, &event, 1);
    store_publish(e->base.store);
    hub_show(e->hub);
    hub_wake(e->hub);
    return event;
}

static void apply(struct http_engine *e, struct proposal *p)
{
    struct command c;
    struct store_result r;

    CP_ASSERT(command_decode(blob_span(p->command), &c, NULL) == 0);
    if (c.kind != COMMAND_STORE) {
        fake_engine_apply_member(&e->base, &c, p);
    } else {
        p->code = store_apply(e->base.store, &c.op, e->base.now_ns, &r);
        buf_span(&p->cause, r.cause);
        p->etcd_index = r.index;
        if (p->code == V2_OK)
            p->event = publish(e, &r);
    }
    p->raft_index = ++e->base.raft_index;
    p->raft_term = 2;
    e->proposals--;
    p->done(p);
}

static void apply_waiting(struct http_engine *e)
{
    struct mail *m = e->first;

    e->first = NULL;
    e->last = &e->first;
    while (m != NULL) {
        struct mail *next = m->next;

        apply(e, CP_CONTAINER_OF(m, struct proposal, mail));
        m = next;
    }
}

static void begin(struct http_engine *e)
{
    pthread_mutex_lock(&e->lock);
}

static void end(struct http_engine *e)
{
    http_server_turn_end(e->server, store_index(e->base.store));
    pthread_mutex_unlock(&e->lock);
}

void http_engine_hold(struct http_engine *e)
{
    begin(e);
    e->held = true;
    end(e);
}

void http_engine_release(struct http_engine *e)
{
    begin(e);
    e->held = false;
    apply_waiting(e);
    end(e);
}

void http_engine_refuse(struct http_engine *e)
{
    begin(e);
    e->busy++;
    end(e);
}

void http_engine_tick(struct http_engine *e, int64_t ns)
{
    struct store_result r;

    begin(e);
    e->base.now_ns += ns;
    while (store_expire_next(e->base.store, e->base.now_ns, &r))
        event_unref(publish(e, &r));
    end(e);
}

static bool is_full(struct http_engine *e)
{
    if (e->busy == 0)
        return false;
    e->busy--;
    return true;
}

bool engine_propose(struct engine *base, struct proposal **p)
{
    struct http_engine *e = of(base);

    begin(e);

    bool taken = !is_full(e);

    if (taken) {
        struct mail *m = &(*p)->mail;

        m->next = NULL;
        *e->last = m;
        e->last = &m->next;
        e->proposals++;
        *p = NULL;
        if (!e->held)
            apply_waiting(e);
    }
    end(e);
    return taken;
}

bool engine_read(struct engine *base, struct quorum_read *r)
{
    struct http_engine *e = of(base);

    begin(e);

    bool taken = !is_full(e);

    if (taken) {
        r->code = e->busy % 2 == 0 ? V2_OK : V2_RAFT_INTERNAL;
        r->done(r);
    }
    end(e);
    return taken;
}

void engine_ring(struct engine *base)
{
    (void)base; /* it never sleeps */
}

static void look_at_history(const struct http_engine *e, struct watch *w)
{
    w->etcd_index = store_index(e->base.store);
    w->raft_index = e->base.raft_index;
    w->raft_term = 2;
    w->oldest = hub_oldest(e->hub);
    w->past = hub_newest_past(e->hub);
    if (w->subscription.after == WATCH_FROM_NOW)
        w->subscription.after = w->etcd_index;
    w->code = w->subscription.after + 1 < w->oldest ? V2_EVENT_INDEX_CLEARED : V2_OK;
}

bool engine_watch(struct engine *base, struct watch *w)
{
    struct http_engine *e = of(base);

    begin(e);

    bool taken = !is_full(e);

    if (taken) {
        look_at_history(e, w);
        if (w->code == V2_OK)
            hub_subscribe(e->hub, &w->subscription);
        w->opened(w);
    }
    end(e);
    return taken;
}

struct event_block *engine_past(struct engine *base, uint64_t after, uint64_t *oldest)
{
    return hub_past(of(base)->hub, after, oldest);
}

void engine_unwatch(struct engine *base, struct watch *w)
{
    struct http_engine *e = of(base);

    begin(e);
    hub_cancel(e->hub, &w->subscription);
    w->closed(w);
    end(e);
}

uint64_t engine_cluster_id(const struct engine *base)
{
    (void)base;
    return 0x12;
}
