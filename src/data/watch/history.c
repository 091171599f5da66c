#include "data/watch/history.h"

#include "base/check.h"
#include "base/mem.h"

/* A block is full earlier if its events are large: what was dropped from its front stays in memory
 * as long as the block. */
#define BLOCKS_OF_BYTES_MAX 16

static size_t size_of(const struct event *e)
{
    return (size_t)e->path_len + e->json_len;
}

/* Makes room behind the last block. */
static void make_room(struct history *y)
{
    if (y->first + y->n_blocks < y->cap)
        return;
    if (y->first <= y->n_blocks) {
        y->cap = 2 * y->cap + 4;
        y->blocks = mem_realloc(y->blocks, y->cap * sizeof(struct event_block *));
    }
    memmove(y->blocks, y->blocks + y->first, y->n_blocks * sizeof(struct event_block *));
    y->first = 0;
}

static void begin_block(struct history *y)
{
    pthread_mutex_lock(&y->lock);
    make_room(y);
    y->blocks[y->first + y->n_blocks++] = event_block_new();
    pthread_mutex_unlock(&y->lock);
    history_newest(y)->begun_ms = y->now_ms;
    y->block_bytes = 0;
}

static void drop_block(struct history *y)
{
    pthread_mutex_lock(&y->lock);
    struct event_block *b = y->blocks[y->first++];
    y->n_blocks--;
    pthread_mutex_unlock(&y->lock);
    event_block_unref(b);
    y->dropped = 0;
}

void history_init(struct history *y, size_t events_max, size_t bytes_max)
{
    CP_ASSERT(events_max >= 1);
    *y = (struct history){
        .events_max = events_max, .bytes_max = bytes_max, .event_bytes_max = SIZE_MAX};
    pthread_mutex_init(&y->lock, NULL);
    begin_block(y);
}

void history_fini(struct history *y)
{
    while (y->n_blocks > 0)
        drop_block(y);
    mem_free(y->blocks);
    pthread_mutex_destroy(&y->lock);
}

static void drop_oldest(struct history *y)
{
    const struct event_block *b = y->blocks[y->first];
    const struct event *e = b->events[y->dropped++];
    y->events--;
    y->bytes -= size_of(e);
    atomic_store(&y->lost, e->index);
    if (y->dropped == b->n && y->n_blocks > 1)
        drop_block(y);
}

/* One step under the lock, because readers expect events in each block but the newest. */
void history_reset(struct history *y, uint64_t last)
{
    struct event_list old = {
        .blocks = mem_dup(y->blocks + y->first, y->n_blocks * sizeof(struct event_block *)),
        .n_blocks = y->n_blocks};
    struct event_block *empty = event_block_new();
    empty->begun_ms = y->now_ms;

    pthread_mutex_lock(&y->lock);
    atomic_store(&y->lost, last);
    y->blocks[0] = empty;
    y->first = 0;
    y->n_blocks = 1;
    pthread_mutex_unlock(&y->lock);

    event_list_fini(&old);
    y->events = y->bytes = y->block_bytes = y->dropped = 0;
    y->last = last;
}

static bool is_full(const struct history *y)
{
    return history_newest(y)->n == EVENT_BLOCK ||
           (y->bytes_max > 0 && y->block_bytes > y->bytes_max / BLOCKS_OF_BYTES_MAX);
}

void history_limit(struct history *y, size_t bytes_max)
{
    y->bytes_max = bytes_max;
    while (y->events > y->events_max || (bytes_max > 0 && y->bytes > bytes_max && y->events > 1))
        drop_oldest(y);
}

void history_add(struct history *y, uint64_t index, struct event *e)
{
    CP_ASSERT(index > y->last);
    y->last = index;
    if (e == NULL || e->refresh)
        return;
    if (e->json_len == 0 || size_of(e) > y->event_bytes_max) {
        history_reset(y, index);
        return;
    }
    if (is_full(y))
        begin_block(y);
    event_block_add(history_newest(y), e);
    y->events++;
    y->bytes += size_of(e);
    y->block_bytes += size_of(e);
    history_limit(y, y->bytes_max);
}

struct event_list history_list(struct history *y)
{
    const struct event_block *b = history_newest(y);
    struct event_list l = {.n_blocks = y->n_blocks, .skipped = y->dropped};
    l.blocks = mem_alloc(y->n_blocks * sizeof(struct event_block *));
    for (size_t i = 0; i + 1 < y->n_blocks; i++)
        l.blocks[i] = event_block_ref(y->blocks[y->first + i]);
    struct event_block *copy = l.blocks[l.n_blocks - 1] = event_block_new();
    for (unsigned i = 0; i < b->n; i++)
        event_block_add(copy, b->events[i]);
    return l;
}

void history_show(struct history *y)
{
    atomic_store(&y->shown, y->last);
}

uint64_t history_full(const struct history *y)
{
    if (y->n_blocks == 1)
        return atomic_load(&y->lost);
    const struct event_block *b = y->blocks[y->first + y->n_blocks - 2];
    return b->events[b->n - 1]->index;
}

/* Where the first block with an event above AFTER is; the newest block if there is none. */
static size_t find_block(const struct history *y, uint64_t after)
{
    size_t at = 0, n = y->n_blocks - 1;
    while (n > 0) {
        size_t half = n / 2;
        const struct event_block *b = y->blocks[y->first + at + half];
        if (b->events[b->n - 1]->index <= after) {
            at += half + 1;
            n -= half + 1;
        } else {
            n = half;
        }
    }
    return at;
}

struct event_block *history_read(struct history *y, uint64_t after, uint64_t *oldest)
{
    struct event_block *found = NULL;
    pthread_mutex_lock(&y->lock);
    *oldest = history_oldest(y);
    size_t at = find_block(y, after);
    if (after + 1 >= *oldest && at + 1 < y->n_blocks) {
        struct event_block *b = y->blocks[y->first + at];
        if (b->events[b->n - 1]->index <= atomic_load(&y->shown))
            found = event_block_ref(b);
    }
    pthread_mutex_unlock(&y->lock);
    return found;
}
