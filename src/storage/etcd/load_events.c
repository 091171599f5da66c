#include "storage/etcd/load_events.h"

#include "base/clock.h"
#include "base/mem.h"
#include "base/rfc3339.h"
#include "data/codec/render.h"
#include "storage/etcd/etcd_store.h"

#include <stdlib.h>

/* A node as an event shows it. */
struct shown {
    struct buf key, value;
    struct node_view view;
    uint64_t ttl_s;
    bool given;
};

struct place {
    uint64_t index;
    struct event *event; /* NULL: of a member or account, which no client sees */
};

struct loading {
    struct gojson_walk *walk;
    struct buf name, text;
    struct shown node, prev;
    struct place *places;
    size_t n;
};

static bool take_flag(struct gojson_walk *w)
{
    bool on = gojson_kind(w) == GOJSON_BOOL && w->rest.ptr[0] == 't';
    gojson_skip(w);
    return on;
}

/* Into OUT, which is empty then if the value ahead is no text. */
static struct span take_text(struct gojson_walk *w, struct buf *out)
{
    buf_clear(out);
    if (gojson_kind(w) == GOJSON_STRING)
        gojson_string(w, out);
    else
        gojson_skip(w);
    return buf_as_span(out);
}

static void take_node(struct loading *l, struct shown *out)
{
    buf_clear(&out->key);
    buf_clear(&out->value);
    out->view = (struct node_view){.dir = false};
    out->ttl_s = 0;
    out->given = gojson_kind(l->walk) == GOJSON_OBJECT;
    if (!out->given) {
        gojson_skip(l->walk);
        return;
    }
    gojson_enter(l->walk);
    while (gojson_next_member(l->walk, &l->name)) {
        struct span name = buf_as_span(&l->name);
        if (span_eq(name, SPAN("key")))
            (void)take_text(l->walk, &out->key);
        else if (span_eq(name, SPAN("value")))
            (void)take_text(l->walk, &out->value);
        else if (span_eq(name, SPAN("dir")))
            out->view.dir = take_flag(l->walk);
        else if (span_eq(name, SPAN("expiration")))
            (void)rfc3339_read(take_text(l->walk, &l->text), &out->view.expires_ns);
        else if (span_eq(name, SPAN("ttl")))
            (void)gojson_u64(l->walk, &out->ttl_s);
        else if (span_eq(name, SPAN("modifiedIndex")))
            (void)gojson_u64(l->walk, &out->view.modified);
        else if (span_eq(name, SPAN("createdIndex")))
            (void)gojson_u64(l->walk, &out->view.created);
        else
            gojson_skip(l->walk);
    }
    out->view.value = out->view.dir ? SPAN("") : buf_as_span(&out->value);
}

static bool read_action(struct span name, enum v2_action *out)
{
    for (int a = V2_SET; a <= V2_EXPIRE; a++)
        if (span_eq(name, span_of(v2_action_name((enum v2_action)a)))) {
            *out = (enum v2_action)a;
            return true;
        }
    return false;
}

/* The time at which the nodes have the ttl that they show. */
static int64_t event_time(const struct loading *l)
{
    int64_t time = INT64_MIN;
    const struct shown *both[] = {&l->node, &l->prev};
    for (size_t i = 0; i < CP_COUNT(both); i++) {
        int64_t left, then;
        if (both[i]->given && both[i]->view.expires_ns != 0 &&
            !__builtin_mul_overflow(both[i]->ttl_s, NS_PER_S, &left) &&
            !__builtin_sub_overflow(both[i]->view.expires_ns, left, &then) && then > time)
            time = then;
    }
    return time;
}

static void take_event(struct loading *l)
{
    struct store_result r = {.code = V2_OK};
    bool known = false;
    l->node.given = l->prev.given = false;
    gojson_enter(l->walk);
    while (gojson_next_member(l->walk, &l->name)) {
        struct span name = buf_as_span(&l->name);
        if (span_eq(name, SPAN("node")))
            take_node(l, &l->node);
        else if (span_eq(name, SPAN("prevNode")))
            take_node(l, &l->prev);
        else if (span_eq(name, SPAN("action")))
            known = read_action(take_text(l->walk, &l->text), &r.action);
        else if (span_eq(name, SPAN("refresh")))
            r.refresh = take_flag(l->walk);
        else
            gojson_skip(l->walk);
    }
    struct place *place = &l->places[l->n++];
    *place = (struct place){.index = l->node.view.modified};
    if (!known || !l->node.given || !etcd_store_key_path(buf_as_span(&l->node.key), &r.path) ||
        r.path.len < 2)
        return;
    r.index = place->index;
    r.node = l->node.view;
    r.prev = l->prev.view;
    r.has_prev = l->prev.given;
    r.node.dir |= r.action == V2_EXPIRE && r.prev.dir; /* 2.3 tells it only of the node before */
    place->event = render_event(&r, (struct render_time){event_time(l), 0});
}

static int by_index(const void *a, const void *b)
{
    uint64_t x = ((const struct place *)a)->index;
    uint64_t y = ((const struct place *)b)->index;
    return (x > y) - (x < y);
}

static void loading_fini(struct loading *l)
{
    struct buf *all[] = {&l->name,       &l->text,     &l->node.key,
                         &l->node.value, &l->prev.key, &l->prev.value};
    for (size_t i = 0; i < CP_COUNT(all); i++)
        buf_fini(all[i]);
    mem_free(l->places);
}

static void take_events(struct loading *l)
{
    gojson_enter(l->walk);
    while (gojson_next_item(l->walk)) {
        if (gojson_kind(l->walk) != GOJSON_OBJECT) {
            gojson_skip(l->walk); /* null: a place that was never taken */
            continue;
        }
        l->places = mem_grow(l->places, l->n, sizeof(*l->places));
        take_event(l);
    }
}

/* etcd has them in a ring, which may begin anywhere. */
void load_events(struct gojson_walk *walk, struct history *out)
{
    struct loading l = {.walk = walk};
    uint64_t last_index = out->last;
    bool begun = false;
    take_events(&l);
    if (l.n > 0)
        qsort(l.places, l.n, sizeof(*l.places), by_index);
    for (size_t i = 0; i < l.n; i++) {
        const struct place *p = &l.places[i];
        bool good = p->index > 0 && p->index <= last_index;
        if (good && !begun)
            history_reset(out, p->index - 1);
        begun = begun || good;
        if (good && p->index > out->last)
            history_add(out, p->index, p->event);
        event_unref(p->event);
    }
    if (out->last < last_index)
        history_add(out, last_index, NULL);
    loading_fini(&l);
}
