/* What a watch tells its client, whatever happens in between: random writes, turns of an engine and
 * passes of a worker, in any order, and a client that keeps a copy as doc/api.md says. At each sync
 * the copy must be the tree at that index. SEED= repeats a run. */
#include "api/watch/watch_lines.h"
#include "api/watch/watch_stream.h"

#include "base/mem.h"
#include "cluster/engine/requests/watches.h"
#include "data/codec/render.h"
#include "data/store/path.h"
#include "test.h"

#include <stdio.h>
#include <stdlib.h>

/* One thread, which a sanitizer slows down tenfold: it sees the same code, fewer times. */
#if defined(__SANITIZE_THREAD__) || defined(__SANITIZE_ADDRESS__)
#define STEPS 4000
#define SEEDS 6 /* of each kind of watch, with a long and a short history */
#else
#define STEPS 12000
#define SEEDS 12
#endif
#define INDEXES  (8 * STEPS)
#define MAIL_MAX 20000

static const char *const names[] = {"/a",     "/b/c",   "/b/_h", "/b/_h/i",
                                    "/b/d/e", "/b/d/f", "/g/h",  "/_z"};
#define KEYS (sizeof names / sizeof *names)

/* Index of the last change of each key; 0: it is not there. */
struct tree {
    uint64_t modified[KEYS];
};

enum what { OPENED, WOKEN, ENDED, CLOSED };

struct engine {
    struct store *store;
    struct hub *hub;
    struct mail_queue watches;
    enum what out[MAIL_MAX], box[MAIL_MAX]; /* of this turn; for the worker */
    size_t n_out, n_box;
    uint64_t told;
    struct tree now, at[INDEXES];
    unsigned state;
    bool reads_told_late; /* the fault that must be found */
};

struct client {
    struct engine *engine;
    struct shared_pins pins;
    struct watch_stream stream;
    bool held, opened, leaving;
    uint64_t complete;
    struct tree copy;
    uint64_t index; /* it remembers */
    unsigned syncs, resets, wrong;
    bool synced, failed, over; /* the last line was a sync or an error; the body has ended */
    bool was_live;             /* when it was told to end */
    unsigned ends, errors;
    unsigned kind; /* of what it watches */
};

static unsigned draw(struct engine *e, unsigned n)
{
    e->state = e->state * 1103515245u + 12345u;
    return (e->state >> 8) % n;
}

/* ---- what the stream needs of api and engine ---- */

struct event_block *engine_past(struct engine *e, uint64_t after, uint64_t *oldest)
{
    return hub_past(e->hub, after, oldest);
}

struct store *engine_store(struct engine *e)
{
    return e->store;
}

/* ---- the engine ---- */

static void post(struct engine *e, enum what what)
{
    ck_assert_uint_lt(e->n_out, MAIL_MAX);
    e->out[e->n_out++] = what;
}

static struct engine *engine_of(struct watch *w)
{
    return ((struct client *)w->owner)->engine;
}

static void on_wake(struct subscription *s)
{
    post(engine_of(CP_CONTAINER_OF(s, struct watch, subscription)), WOKEN);
}

static void on_opened(struct watch *w)
{
    post(engine_of(w), OPENED);
}

static void on_ended(struct watch *w)
{
    post(engine_of(w), ENDED);
}

static void on_closed(struct watch *w)
{
    post(engine_of(w), CLOSED);
}

/* One change; NULL when it is refused. */
static struct event *write_one(struct engine *e)
{
    unsigned key = draw(e, KEYS), kind = draw(e, 8);
    struct span path = span_of(names[key]);
    struct store_op op = {.verb = OP_PUT, .path = path, .value = SPAN("v")};
    if (kind < 2)
        op = (struct store_op){.verb = OP_DELETE,
                               .flags = OP_RECURSIVE,
                               .path = kind == 0 || path.len == 2 ? path : path_parent(path)};
    struct store_result r;
    if (store_apply(e->store, &op, 1, &r) != V2_OK)
        return NULL;
    for (unsigned i = 0; i < KEYS; i++)
        if (kind < 2 &&
            (span_eq(span_of(names[i]), r.path) || path_below(span_of(names[i]), r.path)))
            e->now.modified[i] = 0;
    if (kind >= 2)
        e->now.modified[key] = r.index;
    ck_assert_uint_lt(r.index, INDEXES);
    e->at[r.index] = e->now;
    return render_event(&r, (struct render_time){1, 0});
}

/* A snapshot of the leader: the tree goes on, and nobody knows how. */
static void install(struct engine *e)
{
    for (unsigned i = 0; i < 5; i++)
        event_unref(write_one(e));
    hub_end(e->hub, store_index(e->store) + 1, watches_lose);
    hub_reset(e->hub, store_index(e->store));
    store_publish(e->store);
    hub_show(e->hub);
}

static void turn(struct engine *e)
{
    struct event *events[600] = {NULL};
    size_t n = 0;
    for (unsigned tries = draw(e, 100) == 0 ? 600 : draw(e, 4); tries > 0; tries--) {
        events[n] = write_one(e);
        n += events[n] != NULL;
    }
    hub_publish(e->hub, events, n);
    while (n > 0)
        event_unref(events[--n]);
    store_publish(e->store);
    hub_show(e->hub);
    if (draw(e, 200) == 0)
        install(e);
    struct watch_begin now = {.etcd_index = store_index(e->store)};
    now.is_outage = draw(e, 100) == 0;
    if (now.is_outage)
        watches_end(e->hub);
    hub_wake(e->hub);
    (void)watches_serve(&e->watches, e->hub, &now);
    memcpy(e->box + e->n_box, e->out, e->n_out * sizeof(enum what));
    e->n_box += e->n_out;
    e->n_out = 0;
    e->told = now.etcd_index;
}

/* ---- the client ---- */

static bool is_watched(const struct client *c, unsigned key)
{
    for (unsigned i = 0; i < c->stream.spec.n_watchers; i++)
        if (watcher_covers(&c->stream.spec.watchers[i], span_of(names[key])))
            return true;
    return false;
}

static void take_sync(struct client *c, uint64_t index)
{
    ck_assert_uint_ge(index, c->index);
    c->index = index;
    c->syncs++;
    for (unsigned i = 0; i < KEYS; i++) {
        uint64_t want = is_watched(c, i) ? c->engine->at[index].modified[i] : 0;
        if (c->copy.modified[i] != want && c->wrong++ == 0 && !c->engine->reads_told_late)
            fprintf(stderr, "%s at %lu: %lu instead of %lu\n", names[i], (unsigned long)index,
                    (unsigned long)c->copy.modified[i], (unsigned long)want);
    }
}

static void take_event(struct client *c, const struct event *e)
{
    struct span path = event_path(e);
    if (e->index <= c->index && c->engine->reads_told_late) {
        c->wrong++;
        return;
    }
    ck_assert_uint_gt(e->index, c->index);
    c->index = e->index;
    for (unsigned i = 0; i < KEYS; i++) {
        struct span name = span_of(names[i]);
        if (e->action == V2_DELETE && (span_eq(name, path) || path_below(name, path)))
            c->copy.modified[i] = 0;
        else if (e->action != V2_DELETE && span_eq(name, path))
            c->copy.modified[i] = e->index;
    }
}

static void take_node(struct client *c, const char *line)
{
    for (unsigned i = 0; i < KEYS; i++) {
        char key[64];
        snprintf(key, sizeof key, "\"key\":\"%s\",\"value\"", names[i]);
        if (strstr(line, key) != NULL)
            c->copy.modified[i] = strtoull(strstr(line, "modifiedIndex\":") + 15, NULL, 10);
    }
}

/* An end without an error says up to where the copy is complete, if the stream was live. */
static void take_end(struct client *c)
{
    ck_assert(c->failed || c->synced || !c->was_live);
    c->over = true;
    c->ends++;
    c->errors += c->failed;
}

static void take_line(struct client *c, struct event *line)
{
    char text[4096], *rest = text;
    ck_assert(!c->over && (!c->failed || watch_line_is_end(line)));
    if (watch_line_is_end(line)) {
        take_end(c);
        return;
    }
    c->synced = false;
    if (line->path_len > 0) {
        take_event(c, line);
        return;
    }
    ck_assert_uint_lt(line->json_len, sizeof text);
    memcpy(text, event_json(line).ptr, line->json_len);
    text[line->json_len] = '\0';
    for (char *one; (one = strsep(&rest, "\n")) != NULL && *one != '\0';) {
        if (strncmp(one, "{\"action\":\"get\"", 15) == 0) {
            take_node(c, one);
        } else if (strncmp(one, "{\"action\":\"sync\"", 16) == 0) {
            take_sync(c, strtoull(strstr(one, "index\":") + 7, NULL, 10));
            c->synced = true;
        } else if (one[0] != '{') { /* as in stubs.c */
            c->failed = true;
        } else {
            ck_assert_str_eq(one, "{\"action\":\"reset\",\"index\":0}");
            c->copy = (struct tree){{0}};
            c->index = 0;
            c->resets++;
        }
    }
}

static void begin(struct client *c)
{
    struct watch_spec spec = {
        .stream = true, .follows = true, .after = c->index, .state = c->index == 0};
    if (c->kind % 3 == 0) {
        watch_spec_add(&spec, SPAN("/"), true);
    } else {
        watch_spec_add(&spec, SPAN("/b/d"), true);
        watch_spec_add(&spec, SPAN("/b/_h/i"), false);
        watch_spec_add(&spec, c->kind % 3 == 1 ? SPAN("/b") : SPAN("/a"), c->kind % 3 == 1);
    }
    watch_stream_init(&c->stream, &spec, c->engine, &c->pins, 0);
    c->stream.watch.owner = c;
    c->stream.watch.subscription.wake = on_wake;
    c->stream.watch.opened = on_opened;
    c->stream.watch.ended = on_ended;
    c->stream.watch.closed = on_closed;
    c->synced = c->failed = c->over = c->was_live = false;
}

static void leave_unless_live(struct client *c)
{
    if (!c->held || !c->opened || c->leaving || c->stream.phase == WATCH_LIVE ||
        c->stream.phase == WATCH_ASKED)
        return;
    c->leaving = true;
    c->stream.watch.mail.kind = MAIL_UNWATCH;
    mail_queue_add(&c->engine->watches, &c->stream.watch.mail);
}

static void take_post(struct client *c, enum what what)
{
    switch (what) {
    case OPENED:
        c->opened = true;
        c->held = c->stream.watch.code == V2_OK;
        watch_stream_opened(&c->stream);
        break;
    case WOKEN:
        (void)watch_stream_woken(&c->stream);
        break;
    case ENDED:
        watch_stream_ended(&c->stream);
        break;
    case CLOSED:
        c->held = c->leaving = false;
        break;
    }
    leave_unless_live(c);
}

static void ask(struct client *c)
{
    if (c->held) {
        watch_stream_not_asked(&c->stream);
        return;
    }
    c->held = true;
    c->opened = false;
    c->stream.watch.subscription.after = c->stream.at;
    c->stream.watch.mail.kind = MAIL_WATCH;
    mail_queue_add(&c->engine->watches, &c->stream.watch.mail);
}

static void pass(struct client *c)
{
    struct engine *e = c->engine;
    uint64_t told = e->told;
    size_t n = e->n_box;
    if (draw(e, 2) == 0)
        turn(e); /* meanwhile: its mail is for the next pass */
    if (e->reads_told_late)
        told = e->told;
    for (size_t i = 0; i < n; i++)
        take_post(c, e->box[i]);
    memmove(e->box, e->box + n, (e->n_box - n) * sizeof(enum what));
    e->n_box -= n;
    c->complete = told;

    for (unsigned lines = draw(e, 8); lines > 0 && c->stream.queue.n > 0; lines--) {
        struct event *line = watch_stream_take(&c->stream);
        take_line(c, line);
        event_unref(line);
    }
    leave_unless_live(c);
    if (c->stream.phase == WATCH_LIVE && c->stream.queue.n > 0 && draw(e, 3) == 0) {
        watch_stream_fall_back(&c->stream);
        leave_unless_live(c);
    } else if (c->stream.queue.n == 0 && c->stream.phase == WATCH_LIVE && draw(e, 2) == 0) {
        watch_stream_sync(&c->stream, c->complete);
    } else if (c->stream.queue.n == 0 && watch_stream_next(&c->stream, draw(e, 3)) == WATCH_ASKS) {
        ask(c);
    }
}

/* The server stops, a time-out has passed, or a right is revoked. */
static void end_or_revoke(struct client *c)
{
    c->was_live = c->stream.phase == WATCH_LIVE;
    if (draw(c->engine, 2) == 0 && !watch_stream_has_unread(&c->stream))
        watch_stream_end(&c->stream, c->complete);
    else
        watch_stream_revoke(&c->stream);
    leave_unless_live(c);
}

/* Cut off at any time; what the engine still has comes back first. */
static void cut(struct client *c)
{
    watch_stream_stop(&c->stream);
    while (c->held) {
        leave_unless_live(c);
        turn(c->engine);
        for (size_t i = 0; i < c->engine->n_box; i++)
            take_post(c, c->engine->box[i]);
        c->engine->n_box = 0;
    }
    watch_stream_stop(&c->stream);
    watch_stream_fini(&c->stream);
}

/* Whoever follows a tree is told of each removal above, whatever stood there. */
static bool never_existed(void *ctx, const struct event *e, struct span path)
{
    (void)ctx;
    (void)e;
    (void)path;
    return false;
}

static unsigned run(unsigned seed, bool reads_told_late)
{
    struct engine *e = mem_zalloc(sizeof *e);
    struct client *c = mem_zalloc(sizeof *c);
    *e = (struct engine){.state = seed, .reads_told_late = reads_told_late};
    e->store = store_new();
    e->hub = hub_new(seed % 2 == 0 ? 20 : 700, 0, never_existed, NULL);
    if (seed % 4 < 2) /* large turns leave a gap */
        hub_limit_window(e->hub, 2000);
    c->engine = e;
    c->kind = seed;
    shared_pins_init(&c->pins);
    turn(e);
    begin(c);
    for (unsigned i = 0; i < STEPS && store_index(e->store) < INDEXES - 2000; i++) {
        if (draw(e, 2) == 0)
            turn(e);
        else
            pass(c);
        if (draw(e, 200) == 0)
            end_or_revoke(c);
        if (c->over || draw(e, 300) == 0) {
            cut(c);
            begin(c);
        }
    }
    cut(c);
    ck_assert_uint_gt(c->syncs, 100);
    ck_assert_uint_gt(c->resets, 3);
    ck_assert_uint_gt(c->errors, 3);
    ck_assert_uint_gt(c->ends, c->errors + 3);
    unsigned wrong = c->wrong;
    shared_pins_fini(&c->pins);
    hub_free(e->hub);
    store_free(e->store);
    mem_free(e);
    mem_free(c);
    return wrong;
}

TEST(copy_is_the_tree_at_each_sync, .times = SEEDS)
{
    const char *env = getenv("SEED");
    unsigned seed = env != NULL ? (unsigned)strtoul(env, NULL, 10) : 100 + (unsigned)_i;
    ck_assert_msg(run(seed, false) == 0, "seed %u", seed);
}

/* Who reads it behind the mail tells of events that are not there yet. */
TEST(an_index_that_is_read_too_late_is_found)
{
    ck_assert_uint_gt(run(7, true), 0);
}

static void put(struct engine *e, struct span path, struct span value)
{
    const struct store_op op = {.verb = OP_PUT, .path = path, .value = value};
    struct store_result r;
    ck_assert_int_eq(store_apply(e->store, &op, 1, &r), V2_OK);
    struct event *event = render_event(&r, (struct render_time){1, 0});
    hub_publish(e->hub, &event, 1);
    event_unref(event);
    store_publish(e->store);
    hub_show(e->hub);
}

/* ---- scenes with a history of 20 events, and a large state at index 1 that others share ---- */

enum { SECOND = 5 };

static struct client *scene;
static struct shared_pin *shared;

static void begin_scene(void)
{
    static char value[100000]; /* so much is not sent at once */
    struct engine *e = mem_zalloc(sizeof *e);
    scene = mem_zalloc(sizeof *scene);
    scene->engine = e;
    e->store = store_new();
    e->hub = hub_new(20, 0, never_existed, NULL);
    shared_pins_init(&scene->pins);
    memset(value, 'v', sizeof value);
    put(e, SPAN("/a"), span_make(value, sizeof value));
    shared = shared_pin_take(&scene->pins, e->store, 0, SECOND, 0);
}

static void end_scene(void)
{
    struct engine *e = scene->engine;
    cut(scene);
    shared_pin_release(&scene->pins, e->store, shared);
    shared_pins_fini(&scene->pins);
    hub_free(e->hub);
    store_free(e->store);
    mem_free(e);
    mem_free(scene);
}

static void write_up_to(uint64_t index)
{
    while (store_index(scene->engine->store) < index)
        put(scene->engine, SPAN("/b/c"), SPAN("v"));
}

/* A turn without writes, and its mail. */
static void serve(void)
{
    struct engine *e = scene->engine;
    const struct watch_begin now = {.etcd_index = store_index(e->store)};
    leave_unless_live(scene);
    hub_wake(e->hub);
    (void)watches_serve(&e->watches, e->hub, &now);
    for (size_t i = 0; i < e->n_out; i++)
        take_post(scene, e->out[i]);
    e->n_out = 0;
}

/* The next line that is no part of a state. */
static void expect(const char *action, uint64_t index)
{
    for (unsigned step = 0; step < 100; step++) {
        serve();
        if (scene->stream.queue.n == 0 && watch_stream_next(&scene->stream, SECOND) == WATCH_ASKS)
            ask(scene);
        if (scene->stream.queue.n == 0)
            continue;
        struct event *line = watch_stream_take(&scene->stream);
        struct span name = span_from(event_json(line), strlen("{\"action\":\""));
        bool is_state = span_starts(name, SPAN("get"));
        ck_assert_msg(is_state || (span_starts(name, span_of(action)) && line->index == index),
                      "%.5s %u instead of %s %u", name.ptr, (unsigned)line->index, action,
                      (unsigned)index);
        event_unref(line);
        if (!is_state)
            return;
    }
    ck_abort_msg("no line instead of %s", action);
}

static void request_at(uint64_t index)
{
    write_up_to(index);
    begin(scene);
    scene->stream.spec.sync_from = index;
    expect("reset", 0);
}

/* Else the state would come for nothing, and once more. */
TEST(a_shared_state_is_no_older_than_the_history, .times = 2, .setup = begin_scene,
     .teardown = end_scene)
{
    request_at(_i == 0 ? 21 : 22);
    expect(_i == 0 ? "set" : "sync", _i == 0 ? 2 : 22);
}

TEST(the_first_sync_follows_the_events_up_to_the_request, .times = 2, .setup = begin_scene,
     .teardown = end_scene)
{
    request_at(2);
    write_up_to(3);
    expect("set", 2);
    if (_i == 1)
        watch_stream_fall_back(&scene->stream);
    expect("sync", 2);
    expect("set", 3);
}

TEST(a_slow_client_gets_its_sync_with_the_second_state, .setup = begin_scene, .teardown = end_scene)
{
    request_at(3);
    write_up_to(22);
    expect("reset", 0);
    write_up_to(50);
    expect("sync", 22);
}

/* The worker has found the events in the history, but they leave it before the engine looks. */
TEST(the_history_moves_on_while_the_engine_is_asked, .times = 2, .setup = begin_scene,
     .teardown = end_scene)
{
    scene->index = 1;
    begin(scene);
    ck_assert_int_eq(watch_stream_next(&scene->stream, SECOND), WATCH_ASKS);
    ask(scene);
    write_up_to(_i == 0 ? 21 : 22);
    expect(_i == 0 ? "set" : "reset", _i == 0 ? 2 : 0);
}

TEST(the_history_fills_a_gap_in_the_feed, .setup = begin_scene, .teardown = end_scene)
{
    request_at(2);
    expect("set", 2);
    expect("sync", 2);
    hub_limit_window(scene->engine->hub, 500);
    write_up_to(20);
    for (uint64_t index = 3; index <= 20; index++)
        expect("set", index);
}

/* A wait on /v2/keys for one event, which brings the end of the body with it. */
TEST(a_revoked_wait)
{
    struct engine *e = mem_zalloc(sizeof *e);
    struct shared_pins pins;
    e->store = store_new();
    e->hub = hub_new(20, 0, never_existed, NULL);
    shared_pins_init(&pins);
    for (unsigned i = 0; i <= EVENT_BLOCK; i++) /* a full block is past */
        put(e, SPAN("/a"), SPAN("v"));

    struct watch_spec spec = {.after = store_index(e->store) - 2};
    struct watch_stream s = {0};
    watch_spec_add(&spec, SPAN("/a"), false);
    watch_stream_init(&s, &spec, e, &pins, 0);
    ck_assert_int_eq(watch_stream_next(&s, 0), WATCH_HAS_LINES);
    watch_stream_revoke(&s);
    ck_assert_uint_eq(s.queue.n, 1);
    ck_assert(watch_line_is_end(watch_queue_at(&s.queue, 0)));
    watch_stream_stop(&s);
    watch_stream_fini(&s);
    shared_pins_fini(&pins);
    hub_free(e->hub);
    store_free(e->store);
    mem_free(e);
}
