/* The hub by small scenes: each line of a table is a scene of one watcher and a few events. */
#include "rig.h"

#include <stdio.h>

#define LOG_MAX 64

struct ear {
    struct subscription s;
    struct watcher w;
    uint64_t heard[LOG_MAX];
    size_t n;
};

static struct ear *ears[8]; /* of the running scene */
static size_t n_ears;

static void end_scene(struct hub *h)
{
    hub_free(h);
    while (n_ears > 0)
        subscription_release(&ears[--n_ears]->s);
}

static void hear(struct subscription *s, struct event *e)
{
    struct ear *ear = (struct ear *)(void *)s;
    ck_assert_uint_lt(ear->n, LOG_MAX);
    ear->heard[ear->n++] = e->index;
}

static void on_wake(struct subscription *s)
{
    subscriber_read_news(s, hear);
}

static struct ear ear_on(const char *path, bool recursive, bool stream, uint64_t since)
{
    return (struct ear){
        .w = {.path = span_of(path), .recursive = recursive},
        .s = {.n_watchers = 1, .after = since > 0 ? since - 1 : 0, .stream = stream, .wake = on_wake}};
}

static struct event *event_of(enum v2_action action, uint64_t index, const char *path, bool dir)
{
    struct event *e = event_new(action, index, span_of(path), SPAN("{}\n"));
    e->dir = dir;
    return e;
}

static void publish(struct hub *h, enum v2_action action, uint64_t index, const char *path,
                    bool dir)
{
    struct event *e = event_of(action, index, path, dir);
    hub_publish(h, &e, 1);
    hub_wake(h);
    event_unref(e);
}

static enum v2_code subscribe_from(struct hub *h, struct ear *ear, uint64_t *oldest)
{
    ear->s.watchers = &ear->w;
    ck_assert_uint_lt(n_ears, CP_COUNT(ears));
    ears[n_ears++] = ear;
    return listen_from(h, &ear->s, hear, oldest);
}

static enum v2_code subscribe(struct hub *h, struct ear *ear)
{
    uint64_t oldest;
    return subscribe_from(h, ear, &oldest);
}

/* A tree in which exactly the paths of the list stand. */
static bool stands(void *ctx, const struct event *e, struct span path)
{
    ck_assert_uint_gt(path.len, e->path_len);
    for (const char *const *p = ctx; *p != NULL; p++) {
        if (span_eq(span_of(*p), path))
            return true;
    }
    return false;
}

static const struct {
    const char *name, *watch;
    bool recursive;
    enum v2_action action;
    const char *path;
    bool dir, told;
} scenes[] = {
    {"same path", "/a", false, V2_SET, "/a", false, true},
    {"same path, recursive", "/a", true, V2_SET, "/a", false, true},
    {"child", "/a", false, V2_SET, "/a/b", false, false},
    {"child, recursive", "/a", true, V2_SET, "/a/b", false, true},
    {"grandchild, recursive", "/a", true, V2_CREATE, "/a/b/c", false, true},
    {"prefix of a name", "/a", true, V2_SET, "/ab", false, false},
    {"parent", "/a/b", true, V2_SET, "/a", false, false},
    {"root, recursive", "/", true, V2_SET, "/a/b", false, true},
    {"root", "/", false, V2_SET, "/a", false, false},
    {"hidden child", "/a", true, V2_SET, "/a/_b", false, false},
    {"hidden below", "/a", true, V2_SET, "/a/b/_c/d", false, false},
    {"hidden from the root", "/", true, V2_SET, "/_a", false, false},
    {"at the hidden", "/a/_b", false, V2_SET, "/a/_b", false, true},
    {"inside the hidden", "/a/_b", true, V2_SET, "/a/_b/c", false, true},
    {"hidden inside the hidden", "/a/_b", true, V2_SET, "/a/_b/_c", false, false},
    {"underscore inside a name", "/a", true, V2_SET, "/a/b_c", false, true},
    {"directory above deleted", "/d/e/f", false, V2_DELETE, "/d", true, true},
    {"directory above expired", "/d/e/f", true, V2_EXPIRE, "/d", true, true},
    {"directory above, between", "/d/e", false, V2_DELETE, "/d", true, true},
    {"directory above, hidden", "/d/_h", false, V2_DELETE, "/d", true, true},
    {"never stood below", "/d/e/zz", false, V2_DELETE, "/d", true, false},
    {"never stood further below", "/d/q/r", true, V2_DELETE, "/d", true, false},
    {"directory beside", "/d/e/f", false, V2_DELETE, "/d/e/g", true, false},
    {"file above deleted", "/d/e/f", false, V2_DELETE, "/d", false, false},
    {"directory above updated", "/d/e/f", false, V2_UPDATE, "/d", true, false},
    {"child deleted", "/d", false, V2_DELETE, "/d/e", true, false},
    {"child deleted, recursive", "/d", true, V2_DELETE, "/d/e", true, true},
    {"itself deleted", "/d", false, V2_DELETE, "/d", true, true},
};

static const char *const tree[] = {"/d", "/d/e", "/d/e/f", "/d/_h", NULL};

TEST(who_is_told, .times = CP_COUNT(scenes))
{
    struct hub *h = hub_new(10, 0, stands, (void *)(uintptr_t)tree);
    struct ear ear = ear_on(scenes[_i].watch, scenes[_i].recursive, false, 0);
    ck_assert_int_eq(subscribe(h, &ear), V2_OK);
    publish(h, scenes[_i].action, 1, scenes[_i].path, scenes[_i].dir);
    ck_assert_msg(ear.n == (scenes[_i].told ? 1 : 0), "%s: told %zu times", scenes[_i].name, ear.n);
    ck_assert_uint_eq(hub_watchers(h), scenes[_i].told ? 0 : 1);
    ck_assert(ear.s.registered == !scenes[_i].told);
    end_scene(h);
}

TEST(a_stream_hears_a_deletion_once)
{
    struct hub *h = hub_new(10, 0, stands, (void *)(uintptr_t)tree);
    struct ear at = ear_on("/d", true, true, 0), under = ear_on("/d/e", true, true, 0);
    subscribe(h, &at);
    subscribe(h, &under);
    publish(h, V2_DELETE, 1, "/d", true);
    publish(h, V2_SET, 2, "/d", false);
    ck_assert_uint_eq(at.n, 2);
    ck_assert_uint_eq(under.n, 1);
    ck_assert_uint_eq(hub_watchers(h), 2);
    hub_cancel(h, &at.s);
    hub_cancel(h, &at.s);
    ck_assert_uint_eq(hub_watchers(h), 1);
    end_scene(h);
}

TEST(a_past_stream_goes_on_into_the_present)
{
    struct hub *h = hub_new(10, 0, stands, (void *)(uintptr_t)tree);
    for (uint64_t i = 1; i <= 4; i++)
        publish(h, V2_SET, i, i % 2 == 0 ? "/a" : "/b", false);
    struct ear ear = ear_on("/a", false, true, 1);
    ck_assert_int_eq(subscribe(h, &ear), V2_OK);
    publish(h, V2_SET, 5, "/a", false);
    publish(h, V2_SET, 6, "/a", false);
    const uint64_t want[] = {2, 4, 5, 6};
    ck_assert_uint_eq(ear.n, 4);
    for (size_t i = 0; i < 4; i++)
        ck_assert_uint_eq(ear.heard[i], want[i]);
    end_scene(h);
}

TEST(one_shot_takes_the_first_of_the_past)
{
    struct hub *h = hub_new(10, 0, NULL, NULL);
    for (uint64_t i = 1; i <= 4; i++)
        publish(h, V2_SET, i, "/a", false);
    struct ear ear = ear_on("/a", false, false, 2);
    ck_assert_int_eq(subscribe(h, &ear), V2_OK);
    ck_assert(!ear.s.registered);
    ck_assert_uint_eq(hub_watchers(h), 0);
    ck_assert_uint_eq(ear.n, 1);
    ck_assert_uint_eq(ear.heard[0], 2);
    end_scene(h);
}

TEST(the_future_waits_for_its_index)
{
    struct hub *h = hub_new(10, 0, NULL, NULL);
    struct ear ear = ear_on("/a", false, false, 3);
    subscribe(h, &ear);
    publish(h, V2_SET, 1, "/a", false);
    publish(h, V2_SET, 2, "/a", false);
    ck_assert_uint_eq(ear.n, 0);
    publish(h, V2_SET, 4, "/a", false);
    ck_assert_uint_eq(ear.n, 1);
    ck_assert_uint_eq(ear.heard[0], 4);
    end_scene(h);
}

TEST(refresh_tells_nobody_and_takes_no_place)
{
    struct hub *h = hub_new(2, 0, NULL, NULL);
    struct ear live = ear_on("/a", true, true, 0), past = ear_on("/a", true, true, 1);
    subscribe(h, &live);
    struct event *e = event_of(V2_SET, 1, "/a", false);
    e->refresh = true;
    hub_publish(h, &e, 1);
    hub_wake(h);
    event_unref(e);
    ck_assert_uint_eq(live.n, 0);
    subscribe(h, &past);
    ck_assert_uint_eq(past.n, 0);
    publish(h, V2_SET, 2, "/a", false);
    publish(h, V2_SET, 3, "/a", false);
    struct ear late = ear_on("/a", false, false, 1);
    ck_assert_int_eq(subscribe(h, &late), V2_OK);
    ck_assert_uint_eq(late.heard[0], 2);
    end_scene(h);
}

/* Only events count, not indexes. */
TEST(history_ends)
{
    struct hub *h = hub_new(2, 0, NULL, NULL);
    uint64_t oldest;
    struct ear first = ear_on("/q", false, false, 1);
    ck_assert_int_eq(subscribe_from(h, &first, &oldest), V2_OK);
    hub_cancel(h, &first.s);
    hub_skip(h, 1);
    hub_skip(h, 2);
    publish(h, V2_SET, 3, "/a", false);
    publish(h, V2_SET, 5, "/a", false);
    hub_skip(h, 100);
    ck_assert_int_eq(subscribe_from(h, &first, &oldest), V2_OK);
    hub_cancel(h, &first.s);
    publish(h, V2_SET, 101, "/a", false);
    first.s.after = 2;
    ck_assert_int_eq(subscribe_from(h, &first, &oldest), V2_EVENT_INDEX_CLEARED);
    ck_assert_uint_eq(oldest, 4);
    struct ear second = ear_on("/a", false, false, 4);
    ck_assert_int_eq(subscribe_from(h, &second, &oldest), V2_OK);
    ck_assert_uint_eq(second.heard[0], 5);
    hub_reset(h, 200);
    struct ear late = ear_on("/a", false, false, 200);
    ck_assert_int_eq(subscribe_from(h, &late, &oldest), V2_EVENT_INDEX_CLEARED);
    ck_assert_uint_eq(oldest, 201);
    late.s.after = 200;
    ck_assert_int_eq(subscribe_from(h, &late, &oldest), V2_OK);
    end_scene(h);
}

TEST(an_event_beyond_the_memory_reaches_watchers_but_is_not_kept)
{
    struct hub *h = hub_new(10, 0, NULL, NULL);
    struct ear live = ear_on("/", true, true, 0);
    subscribe(h, &live);
    hub_limit_history(h, 1, strlen("/a{}\n"));
    publish(h, V2_SET, 1, "/a", false);
    ck_assert_uint_eq(hub_oldest(h), 1);
    publish(h, V2_SET, 2, "/ab", false);
    ck_assert_uint_eq(hub_oldest(h), 3);
    publish(h, V2_SET, 3, "/a", false);
    ck_assert_uint_eq(hub_oldest(h), 3);
    ck_assert_uint_eq(live.n, 3);
    end_scene(h);
}

/* Made, deleted with its directory and made again within one publish: the version before knows
 * nothing of it. */
TEST(born_and_dead_in_one_publish)
{
    static const char *const nothing[] = {NULL};
    struct hub *h = hub_new(10, 0, stands, (void *)(uintptr_t)nothing);
    struct ear file = ear_on("/d/e/f", false, true, 0), never = ear_on("/d/e/g", false, true, 0);
    subscribe(h, &file);
    subscribe(h, &never);
    struct event *e[] = {
        event_of(V2_SET, 1, "/d/e/f", false),
        event_of(V2_DELETE, 2, "/d", true),
        event_of(V2_SET, 3, "/d/e", false),
        event_of(V2_DELETE, 4, "/d", true),
    };
    hub_publish(h, e, 4);
    hub_wake(h);
    ck_assert_uint_eq(file.n, 2);
    ck_assert_uint_eq(file.heard[1], 2);
    ck_assert_uint_eq(never.n, 0);
    for (size_t i = 0; i < 4; i++)
        event_unref(e[i]);
    end_scene(h);
}
