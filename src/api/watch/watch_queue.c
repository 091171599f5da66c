#include "api/watch/watch_queue.h"

#include "base/check.h"
#include "base/mem.h"

void watch_queue_init(struct watch_queue *q)
{
    *q = (struct watch_queue){.cap = CP_COUNT(q->small)};
    q->ring = q->small;
}

void watch_queue_clear(struct watch_queue *q)
{
    while (q->n > 0)
        event_unref(watch_queue_at(q, --q->n));
    if (q->ring != q->small)
        mem_free(q->ring);
    watch_queue_init(q);
}

void watch_queue_grow(struct watch_queue *q)
{
    struct event **ring = mem_alloc(2 * q->cap * sizeof(struct event *));

    for (unsigned i = 0; i < q->n; i++)
        ring[i] = watch_queue_at(q, i);
    if (q->ring != q->small)
        mem_free(q->ring);
    q->ring = ring;
    q->first = 0;
    q->cap *= 2;
}
