/* The history against a naive twin: an array of all events there ever were. SEED= repeats a run. */
#include "rig.h"

#include "data/watch/history.h"

#include <stdlib.h>

/* One thread, which a sanitizer slows down tenfold: it sees the same code, fewer times. */
#if defined(__SANITIZE_THREAD__) || defined(__SANITIZE_ADDRESS__)
#define STEPS 6000 /* more than the longest history */
#else
#define STEPS 20000
#endif

struct twin {
    struct history y;
    struct event **all; /* one reference each */
    size_t n, first;    /* kept: from first on */
    uint64_t last, lost, shown;
    unsigned state;
};

static unsigned draw(struct twin *t, unsigned n)
{
    t->state = t->state * 1103515245u + 12345u;
    return (t->state >> 8) % n;
}

static size_t size_of(const struct event *e)
{
    return (size_t)e->path_len + e->json_len;
}

static void drop_first(struct twin *t)
{
    t->lost = t->all[t->first++]->index;
}

static void add(struct twin *t)
{
    static const char spaces[64] = "";
    size_t json_bytes = draw(t, 5000) == 0 ? 0 : 1 + draw(t, sizeof(spaces) - 1);
    struct event *e =
        event_new(V2_SET, t->last += 1 + draw(t, 3), SPAN("/a"), span_make(spaces, json_bytes));
    e->refresh = draw(t, 4) == 0;
    history_add(&t->y, e->index, e);
    if (e->refresh) {
        event_unref(e);
        return;
    }
    t->all[t->n++] = e;
    while (json_bytes == 0 && t->first < t->n) /* an event without JSON clears the history */
        drop_first(t);
    size_t bytes = 0;
    for (size_t i = t->first; i < t->n; i++)
        bytes += size_of(t->all[i]);
    while (t->n - t->first > t->y.events_max ||
           (t->y.bytes_max > 0 && bytes > t->y.bytes_max && t->n - t->first > 1)) {
        bytes -= size_of(t->all[t->first]);
        drop_first(t);
    }
}

static void compare_list(struct twin *t)
{
    struct event_list l = history_list(&t->y);
    struct event_cursor at = {0};
    for (size_t i = t->first; i < t->n; i++)
        ck_assert_ptr_eq(event_list_next(&l, &at), t->all[i]);
    ck_assert_ptr_null(event_list_next(&l, &at));
    event_list_fini(&l);
}

/* As another thread reads on: block by block, until only the newest is left. */
static void compare_read(struct twin *t)
{
    uint64_t after = t->lost + draw(t, (unsigned)(t->last - t->lost) + 1), oldest;
    size_t i = t->first;
    while (i < t->n && t->all[i]->index <= after)
        i++;
    for (struct event_block *b; (b = history_read(&t->y, after, &oldest)) != NULL;) {
        unsigned at = event_block_behind(b, after);
        ck_assert_uint_lt(at, b->n);
        for (; at < b->n; at++)
            ck_assert_ptr_eq(b->events[at], t->all[i++]);
        after = b->events[b->n - 1]->index;
        ck_assert_uint_le(after, t->shown);
        event_block_unref(b);
    }
    ck_assert_uint_eq(oldest, t->lost + 1);
    if (t->shown == t->last)
        ck_assert(after >= history_full(&t->y));
    ck_assert_uint_le(t->n - i, t->shown == t->last ? EVENT_BLOCK : STEPS);
    if (t->lost > 0) {
        ck_assert_ptr_null(history_read(&t->y, t->lost - 1, &oldest));
        ck_assert_uint_eq(oldest, t->lost + 1);
    }
}

static const struct {
    size_t events, bytes;
} bounds[] = {{1, 0}, {50, 0}, {256, 0}, {1000, 0}, {5000, 20000}, {5000, 50}, {700, 30000}};

TEST(same_as_the_naive_twin, .times = CP_COUNT(bounds))
{
    const char *env = getenv("SEED");
    struct twin t = {.state = env != NULL ? (unsigned)strtoul(env, NULL, 10) : 4711};
    t.all = calloc(STEPS, sizeof(struct event *));
    history_init(&t.y, bounds[_i].events, bounds[_i].bytes);
    for (int step = 0; step < STEPS; step++) {
        add(&t);
        if (draw(&t, 5) == 0)
            history_add(&t.y, ++t.last, NULL);
        if (draw(&t, 3) == 0) {
            history_show(&t.y);
            t.shown = t.last;
        }
        if (draw(&t, 5000) == 0) {
            t.lost = t.last += draw(&t, 10);
            t.first = t.n;
            history_reset(&t.y, t.last);
        }
        ck_assert_uint_eq(history_oldest(&t.y), t.lost + 1);
        if (draw(&t, 100) == 0) {
            compare_list(&t);
            compare_read(&t);
        }
    }
    history_fini(&t.y);
    for (size_t i = 0; i < t.n; i++) {
        ck_assert_uint_eq(atomic_load(&t.all[i]->refs), 1);
        event_unref(t.all[i]);
    }
    free(t.all);
}

/* What was read stays, whatever is dropped meanwhile. */
TEST(a_block_outlives_the_history)
{
    struct history y;
    uint64_t oldest;
    history_init(&y, 300, 0);
    for (uint64_t i = 1; i <= 300; i++) {
        struct event *e = event_new(V2_SET, i, SPAN("/a"), SPAN("{}\n"));
        history_add(&y, i, e);
        event_unref(e);
    }
    ck_assert_ptr_null(history_read(&y, 0, &oldest)); /* not published yet */
    history_show(&y);
    struct event_block *b = history_read(&y, 0, &oldest);
    history_fini(&y);
    ck_assert_uint_eq(b->n, EVENT_BLOCK);
    ck_assert_uint_eq(b->events[255]->index, 256);
    event_block_unref(b);
}
