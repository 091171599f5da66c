/* The engine resets and trims the event history while other threads read it. */
#include "test.h"

#include "base/thread.h"
#include "data/watch/history.h"

#define READERS 3
#define RESETS  20000

struct shared {
    struct history history;
    atomic_uint_fast64_t reads;
    atomic_bool has_gap, is_over;
};

/* Each index has an event, so a block that is found must continue exactly after `after`. */
static void *read_on(void *argument)
{
    struct shared *s = argument;

    for (uint64_t after = 0, oldest; !atomic_load(&s->is_over); atomic_fetch_add(&s->reads, 1)) {
        struct event_block *b = history_read(&s->history, after, &oldest);

        if (b == NULL) {
            after = oldest - 1;
            continue;
        }
        for (unsigned i = event_block_behind(b, after); i < b->n; i++) {
            if (b->events[i]->index != ++after)
                atomic_store(&s->has_gap, true);
        }
        event_block_unref(b);
    }
    return NULL;
}

static void add(struct history *y, struct span json)
{
    struct event *e = event_new(V2_SET, y->last + 1, SPAN("/a"), json);

    history_add(y, e->index, e);
    history_show(y);
    event_unref(e);
}

TEST(readers_see_no_reset_half_done)
{
    struct shared s = {0};
    pthread_t readers[READERS];
    struct err e;

    history_init(&s.history, 1000, 160);
    s.history.event_bytes_max = 10;
    for (unsigned i = 0; i < READERS; i++)
        ck_assert_int_eq(thread_start(&readers[i], "reader", read_on, &s, &e), 0);
    for (unsigned round = 0; round < RESETS || atomic_load(&s.reads) < RESETS; round++) {
        for (unsigned i = round % 8 == 0 ? 50 : 0; i > 0; i--)
            add(&s.history, SPAN("{}\n"));
        history_limit(&s.history, round % 16 == 0 ? 32 : 160);
        add(&s.history, SPAN("too large, so it clears the history\n"));
    }
    atomic_store(&s.is_over, true);
    for (unsigned i = 0; i < READERS; i++)
        ck_assert_int_eq(pthread_join(readers[i], NULL), 0);
    ck_assert(!atomic_load(&s.has_gap));
    history_fini(&s.history);
}
