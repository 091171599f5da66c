/* watch_queue: lines that wait until the client of a watch takes them. Worker's thread only. */
#pragma once

#include "base/check.h"
#include "data/store/event.h"

struct watch_queue {
    unsigned first, n, cap; /* cap is a power of two */
    struct event **ring, *small[2];
};

void watch_queue_init(struct watch_queue *q);
/* Drops all lines. An empty queue has nothing to free. */
void watch_queue_clear(struct watch_queue *q);
/* For watch_queue_add. */
void watch_queue_grow(struct watch_queue *q);

/* Takes LINE. */
static inline void watch_queue_add(struct watch_queue *q, struct event *line)
{
    if (q->n == q->cap)
        watch_queue_grow(q);
    q->ring[(q->first + q->n++) & (q->cap - 1)] = line;
}

/* Gives the first line. */
static inline struct event *watch_queue_take(struct watch_queue *q)
{
    struct event *line = q->ring[q->first];

    CP_ASSERT(q->n > 0);
    q->first = (q->first + 1) & (q->cap - 1);
    if (--q->n == 0 && q->ring != q->small)
        watch_queue_clear(q);
    return line;
}

/* The I-th line, borrowed. */
static inline struct event *watch_queue_at(const struct watch_queue *q, unsigned i)
{
    return q->ring[(q->first + i) & (q->cap - 1)];
}
