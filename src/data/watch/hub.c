#include "data/watch/hub.h"

#include "base/buf.h"
#include "base/check.h"
#include "base/mem.h"
#include "data/store/path.h"
#include "data/watch/history.h"
#include "data/watch/registry.h"

struct hub {
    struct history history;
    struct registry registry;
    size_t watchers;
    size_t any_removal; /* watchers of subscriptions that want it */
    uint64_t batch;     /* number of the running publish; see hub_path.batch */
    hub_existed *existed;
    void *ctx;
    struct buf path; /* scratch of tell_below */
};

struct hub *hub_new(size_t events, size_t bytes, hub_existed *existed, void *ctx)
{
    struct hub *h = mem_zalloc(sizeof *h);
    history_init(&h->history, events, bytes);
    registry_init(&h->registry);
    h->existed = existed;
    h->ctx = ctx;
    return h;
}

static void drop(struct hub *h, struct watcher *w)
{
    list_del(&w->place);
    w->subscription->registered = false;
    h->watchers--;
    h->any_removal -= w->subscription->any_removal;
}

static void drop_all(struct hub *h, struct list *watchers)
{
    while (!list_empty(watchers))
        drop(h, CP_CONTAINER_OF(watchers->next, struct watcher, place));
}

void hub_free(struct hub *h)
{
    struct hub_path *p = h->registry.root;
    while (p != NULL) {
        if (!list_empty(&p->children)) {
            p = CP_CONTAINER_OF(p->children.next, struct hub_path, place);
            continue;
        }
        drop_all(h, &p->exact);
        drop_all(h, &p->deep);
        p = registry_trim(&h->registry, p);
    }
    CP_ASSERT(h->watchers == 0);
    registry_fini(&h->registry);
    history_fini(&h->history);
    buf_fini(&h->path);
    mem_free(h);
}

/* The place behind P, each before those below it; NULL: P is the last. */
static struct hub_path *next_path(struct hub_path *p)
{
    if (!list_empty(&p->children))
        return CP_CONTAINER_OF(p->children.next, struct hub_path, place);
    while (p->parent != NULL && p->place.next == &p->parent->children)
        p = p->parent;
    return p->parent != NULL ? CP_CONTAINER_OF(p->place.next, struct hub_path, place) : NULL;
}

static size_t gather(const struct list *watchers, uint64_t index, struct subscription **out)
{
    size_t n = 0;
    LIST_FOREACH (pos, watchers) {
        struct subscription *s = CP_CONTAINER_OF(pos, struct watcher, place)->subscription;
        if (s->after + 1 < index)
            out[n++] = s;
    }
    return n;
}

static void end_some(struct hub *h, uint64_t index, bool for_outage,
                     void (*ended)(struct subscription *s))
{
    struct subscription **all = mem_alloc((h->watchers + 1) * sizeof(struct subscription *));
    size_t n = 0;
    for (struct hub_path *p = h->registry.root; p != NULL; p = next_path(p)) {
        n += gather(&p->exact, index, all + n);
        n += gather(&p->deep, index, all + n);
    }
    for (size_t i = 0; i < n; i++) {
        if (!all[i]->registered) /* it has several watchers */
            continue;
        if (for_outage && all[i]->outlasts_outage)
            continue;
        hub_cancel(h, all[i]);
        ended(all[i]);
    }
    mem_free(all);
}

void hub_end(struct hub *h, uint64_t index, void (*ended)(struct subscription *s))
{
    end_some(h, index, false, ended);
}

void hub_end_for_outage(struct hub *h, void (*ended)(struct subscription *s))
{
    end_some(h, UINT64_MAX, true, ended);
}

size_t hub_watchers(const struct hub *h)
{
    return h->watchers;
}

/* ---- who is told */

/* Offset of the '/' before the last hidden name of PATH; -1 when it has none. A watcher above that
 * name is not told. */
static ptrdiff_t hidden_from(struct span path)
{
    for (size_t i = path.len; i-- > 0;) {
        if (path.ptr[i] == '/' && i + 1 < path.len && path.ptr[i + 1] == '_')
            return (ptrdiff_t)i;
    }
    return -1;
}

/* Length of a clean path with the root counted as empty. */
static size_t path_len(struct span path)
{
    return path.len == 1 ? 0 : path.len;
}

bool watcher_covers(const struct watcher *w, struct span path)
{
    return (span_eq(w->path, path) && !w->for_trials) ||
           (w->recursive && path_below(path, w->path) &&
            (w->hidden || hidden_from(path) < (ptrdiff_t)path_len(w->path)));
}

bool hub_matches(const struct subscription *s, const struct event *e)
{
    struct span path = event_path(e);
    bool dir_removed = e->dir && v2_action_removes(e->action);
    for (unsigned i = 0; i < s->n_watchers; i++) {
        const struct watcher *w = &s->watchers[i];
        if (watcher_covers(w, path) || (dir_removed && !w->for_trials && path_below(w->path, path)))
            return true;
    }
    return false;
}

/* ---- live events */

/* Whom an event at or below their path reaches. */
enum reach { REACH_ALL, REACH_HIDDEN, REACH_ANY_REMOVAL };

static bool reaches(enum reach reach, const struct watcher *w)
{
    if (w->for_trials)
        return false;
    return reach == REACH_ALL || (reach == REACH_HIDDEN && w->hidden) ||
           (reach == REACH_ANY_REMOVAL && w->subscription->any_removal);
}

static void tell(struct hub *h, struct list *watchers, struct event *e, enum reach reach)
{
    LIST_FOREACH_SAFE (pos, next, watchers) {
        struct watcher *w = CP_CONTAINER_OF(pos, struct watcher, place);
        struct subscription *s = w->subscription;
        if (e->index <= s->after || !reaches(reach, w)) /* or another watcher of it was told */
            continue;
        if (!s->stream)
            drop(h, w);
        s->after = e->index;
        s->push(s, e);
    }
}

static bool stands_at(struct hub *h, const struct hub_path *p, const struct event *e,
                      struct span path)
{
    if (p->batch == h->batch)
        return p->exists;
    return h->existed(h->ctx, e, path);
}

static void set_exists(const struct hub *h, struct hub_path *p, bool exists)
{
    p->batch = h->batch;
    p->exists = exists;
}

/* The directory TOP was removed by E: tells the watchers of what stood below it. Where a name did
 * not stand, nothing stood below that either: only those who hear of any removal are told there. */
static void tell_below(struct hub *h, struct hub_path *top, struct event *e)
{
    struct buf *path = &h->path;
    struct hub_path *p = top, *missing = NULL; /* the topmost place above P that did not stand */
    bool enter = true;
    buf_clear(path);
    buf_span(path, event_path(e));
    for (;;) {
        if (enter && !list_empty(&p->children)) {
            p = CP_CONTAINER_OF(p->children.next, struct hub_path, place);
        } else {
            if (p == top)
                return;
            struct list *next = p->place.next;
            path->len -= (size_t)p->name_len + 1;
            missing = missing == p ? NULL : missing;
            p = registry_trim(&h->registry, p);
            enter = false;
            if (next == &p->children)
                continue;
            p = CP_CONTAINER_OF(next, struct hub_path, place);
        }
        buf_char(path, '/');
        buf_span(path, hub_path_name(p));
        bool stood = missing == NULL && stands_at(h, p, e, buf_as_span(path));
        if (!stood && missing == NULL)
            missing = p;
        enter = stood || h->any_removal > 0;
        if (enter) {
            tell(h, &p->exact, e, stood ? REACH_ALL : REACH_ANY_REMOVAL);
            tell(h, &p->deep, e, stood ? REACH_ALL : REACH_ANY_REMOVAL);
            set_exists(h, p, false);
        }
    }
}

/* Walks down the watched part of the event's path, then tells upwards. */
static void deliver(struct hub *h, struct event *e)
{
    struct span path = event_path(e), rest = path, name;
    ptrdiff_t hidden = hidden_from(path);
    struct hub_path *p = h->registry.root;
    size_t len = 0;
    bool whole = true;

    while (path_next(&rest, &name)) {
        struct hub_path *child = registry_child(&h->registry, p, name);
        if (child == NULL) {
            whole = false;
            break;
        }
        p = child;
        len += name.len + 1;
        set_exists(h, p, true); /* whatever happened here or below: it stood, or stands now */
    }
    if (whole && v2_action_removes(e->action)) {
        if (e->dir && h->existed != NULL)
            tell_below(h, p, e);
        set_exists(h, p, false);
    }
    while (p != NULL) {
        size_t above = p->parent != NULL ? len - p->name_len - 1 : 0;
        if (!e->refresh && len == path_len(path))
            tell(h, &p->exact, e, REACH_ALL);
        if (!e->refresh)
            tell(h, &p->deep, e, (ptrdiff_t)len > hidden ? REACH_ALL : REACH_HIDDEN);
        p = registry_trim(&h->registry, p);
        len = above;
    }
}

void hub_publish(struct hub *h, struct event *const *events, size_t n)
{
    h->batch++;
    for (size_t i = 0; i < n; i++) {
        history_add(&h->history, events[i]->index, events[i]);
        if (h->watchers > 0)
            deliver(h, events[i]);
    }
}

void subscription_tell_trial(struct subscription *s)
{
    struct event *notice = event_new(V2_GET, 0, SPAN(""), SPAN(""));
    s->push(s, notice);
    event_unref(notice);
}

void hub_announce_trial(struct hub *h, struct span report)
{
    const struct hub_path *p = h->registry.root;
    for (struct span name; p != NULL && path_next(&report, &name);)
        p = registry_child(&h->registry, p, name);
    if (p == NULL)
        return;
    LIST_FOREACH (pos, &p->exact) {
        const struct watcher *w = CP_CONTAINER_OF(pos, struct watcher, place);
        if (w->for_trials)
            subscription_tell_trial(w->subscription);
    }
}

void hub_limit_history(struct hub *h, size_t bytes)
{
    history_limit(&h->history, bytes);
}

void hub_show(struct hub *h)
{
    history_show(&h->history);
}

void hub_skip(struct hub *h, uint64_t index)
{
    history_add(&h->history, index, NULL);
}

void hub_reset(struct hub *h, uint64_t last)
{
    history_reset(&h->history, last);
}

struct event_list hub_history(struct hub *h, uint64_t *oldest)
{
    *oldest = history_oldest(&h->history);
    return history_list(&h->history);
}

void hub_restore(struct hub *h, uint64_t oldest, uint64_t last, struct event *const *events,
                 size_t n)
{
    history_reset(&h->history, oldest > 0 ? oldest - 1 : 0);
    for (size_t i = 0; i < n; i++)
        history_add(&h->history, events[i]->index, events[i]);
    if (h->history.last < last)
        history_add(&h->history, last, NULL);
}

/* ---- subscribers */

uint64_t hub_oldest(const struct hub *h)
{
    return history_oldest(&h->history);
}

uint64_t hub_history_ms(struct hub *h, uint64_t now_ms)
{
    struct history *y = &h->history;
    struct event_block *oldest = y->blocks[y->first];
    y->now_ms = now_ms;
    if (oldest->begun_ms == 0) /* out of a snapshot */
        oldest->begun_ms = now_ms;
    return y->events > 0 ? now_ms - oldest->begun_ms : 0;
}

uint64_t hub_newest_past(const struct hub *h)
{
    return history_full(&h->history);
}

struct event_block *hub_past(struct hub *h, uint64_t after, uint64_t *oldest)
{
    return history_read(&h->history, after, oldest);
}

static void register_all(struct hub *h, struct subscription *s)
{
    s->registered = true;
    for (unsigned i = 0; i < s->n_watchers; i++) {
        struct watcher *w = &s->watchers[i];
        CP_ASSERT(w->path.len > 0 && w->path.ptr[0] == '/');
        w->subscription = s;
        w->node = registry_place(&h->registry, w->path);
        list_add_tail(w->recursive ? &w->node->deep : &w->node->exact, &w->place);
    }
    h->watchers += s->n_watchers;
    h->any_removal += s->any_removal ? s->n_watchers : 0;
}

unsigned hub_subscribe(struct hub *h, struct subscription *s)
{
    const struct event_block *b = history_newest(&h->history);
    unsigned first = event_block_behind(b, s->after);
    CP_ASSERT(s->stream || s->n_watchers == 1);
    s->registered = false;
    for (unsigned i = first; i < b->n; i++) {
        if (!hub_matches(s, b->events[i]))
            continue;
        s->after = b->events[i]->index;
        s->push(s, b->events[i]);
        if (!s->stream)
            return i + 1 - first;
    }
    register_all(h, s);
    return b->n - first;
}

void hub_cancel(struct hub *h, struct subscription *s)
{
    if (!s->registered)
        return;
    for (unsigned i = 0; i < s->n_watchers; i++) {
        drop(h, &s->watchers[i]);
        registry_trim_up(&h->registry, s->watchers[i].node);
    }
}
