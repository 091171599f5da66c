#include "data/store/event_list.h"

#include "base/check.h"
#include "base/mem.h"

struct event_block *event_block_new(void)
{
    struct event_block *b = mem_alloc(sizeof *b);
    atomic_init(&b->refs, 1);
    b->n = 0;
    return b;
}

struct event_block *event_block_ref(struct event_block *b)
{
    atomic_fetch_add_explicit(&b->refs, 1, memory_order_relaxed);
    return b;
}

void event_block_unref(struct event_block *b)
{
    if (b == NULL || atomic_fetch_sub_explicit(&b->refs, 1, memory_order_acq_rel) > 1)
        return;
    for (unsigned i = 0; i < b->n; i++)
        event_unref(b->events[i]);
    mem_free(b);
}

void event_block_add(struct event_block *b, struct event *e)
{
    CP_ASSERT(b->n < EVENT_BLOCK);
    CP_ASSERT(b->n == 0 || b->events[b->n - 1]->index < e->index);
    b->events[b->n++] = event_ref(e);
}

unsigned event_block_behind(const struct event_block *b, uint64_t after)
{
    unsigned at = 0, n = b->n;
    while (n > 0) {
        unsigned half = n / 2;
        if (b->events[at + half]->index <= after) {
            at += half + 1;
            n -= half + 1;
        } else {
            n = half;
        }
    }
    return at;
}

void event_list_fini(struct event_list *l)
{
    for (size_t i = 0; i < l->n_blocks; i++)
        event_block_unref(l->blocks[i]);
    mem_free(l->blocks);
    *l = (struct event_list){0};
}

struct event *event_list_next(const struct event_list *l, struct event_cursor *c)
{
    if (c->block == 0 && c->at < l->skipped)
        c->at = l->skipped;
    while (c->block < l->n_blocks && c->at == l->blocks[c->block]->n) {
        c->block++;
        c->at = 0;
    }
    return c->block < l->n_blocks ? l->blocks[c->block]->events[c->at++] : NULL;
}
