/* What subscribers hold that do not read, and when they have to let go of it. */
#include "rig.h"

#define WINDOW_BYTES 30000

struct reader {
    struct subscription s;
    struct watcher watchers[2];
    unsigned wakes;
};

static struct hub *hub;
static struct reader readers[2];
static struct subscription *const fast = &readers[0].s, *const slow = &readers[1].s;
static uint64_t last_index;

static void count_wake(struct subscription *s)
{
    CP_CONTAINER_OF(s, struct reader, s)->wakes++;
}

/* Each reader gets each event through two paths. */
static void setup(void)
{
    hub = hub_new(1, 1, NULL, NULL);
    hub_limit_window(hub, WINDOW_BYTES);
    last_index = 0;
    for (struct reader *r = readers; r < readers + CP_COUNT(readers); r++) {
        *r = (struct reader){
            .s = {.watchers = r->watchers, .n_watchers = 2, .stream = true, .wake = count_wake},
            .watchers = {{.path = SPAN("/k")}, {.path = SPAN("/"), .recursive = true}}};
        hub_subscribe(hub, &r->s);
    }
}

static void teardown(void)
{
    hub_free(hub);
    subscription_release(fast);
    subscription_release(slow);
}

TEST_DEFAULTS(.setup = setup, .teardown = teardown);

static void publish(const char *path, size_t bytes)
{
    static char json[10 * WINDOW_BYTES];
    struct event *e = event_new(V2_SET, ++last_index, span_of(path), span_make(json, bytes));
    hub_publish(hub, &e, 1);
    event_unref(e);
}

/* Returns the number of events up to the end or a gap. */
static unsigned read_all(struct subscription *s)
{
    unsigned n = 0;
    (void)subscription_take_news(s);
    for (struct event *e; subscription_has_unread(s) && (e = subscription_read(s)) != NULL; n++)
        event_unref(e);
    return n;
}

static void turn(size_t bytes)
{
    publish("/k", bytes);
    hub_wake(hub);
    ck_assert(!subscription_is_too_slow(fast));
    ck_assert_uint_eq(read_all(fast), 1);
}

TEST(one_wake_is_under_way_at_most)
{
    for (unsigned i = 0; i < 10; i++)
        turn(1);
    ck_assert_uint_eq(readers[0].wakes, 10);
    ck_assert_uint_eq(readers[1].wakes, 1);
    ck_assert_uint_eq(read_all(slow), 10);
}

TEST(a_window_that_shrinks_keeps_what_did_fit)
{
    hub_limit_window(hub, 4 * WINDOW_BYTES);
    turn(9 * WINDOW_BYTES);
    hub_limit_window(hub, WINDOW_BYTES);
    turn(1);
    ck_assert(!subscription_is_too_slow(slow));
    turn(WINDOW_BYTES);
    ck_assert(subscription_is_too_slow(slow));
}

TEST(the_last_reader_frees_an_event)
{
    publish("/k", 1);
    publish("/_unwatched", 1); /* which takes its place in the history */
    hub_wake(hub);
    (void)subscription_take_news(fast);
    struct event *e = subscription_read(fast);
    ck_assert_uint_gt(atomic_load(&e->refs), 1);
    ck_assert_uint_eq(read_all(slow), 1);
    ck_assert_uint_eq(atomic_load(&e->refs), 1);
    event_unref(e);
}

TEST(a_reader_may_be_one_window_behind)
{
    for (unsigned i = 0; i < 9; i++) {
        turn(WINDOW_BYTES / 10);
        publish("/_unwatched", WINDOW_BYTES);
    }
    ck_assert(!subscription_is_too_slow(slow));
    turn(WINDOW_BYTES / 4);
    ck_assert(subscription_take_news(slow) & NEWS_HORIZON);
    ck_assert(subscription_is_too_slow(slow));
}

TEST(one_publish_of_any_size_fits)
{
    turn(1);
    turn(10 * WINDOW_BYTES);
    turn(1);
    ck_assert(!subscription_is_too_slow(slow));
    turn(10 * WINDOW_BYTES);
    ck_assert(subscription_is_too_slow(slow));
}

TEST(a_turn_that_fills_the_window_leaves_one_gap)
{
    for (unsigned i = 0; i < 10; i++)
        publish("/k", WINDOW_BYTES / 4);
    hub_wake(hub);
    ck_assert_uint_eq(read_all(fast), 4);
    ck_assert_uint_eq(fast->read, 5);
    ck_assert(!subscription_has_unread(fast));
    turn(1);
}
