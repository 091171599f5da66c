/* watch_queue: lines that wait until the client of a watch takes them. Worker's thread only. */
#pragma once

#include "data/store/event.h"

struct watch_queue {
    unsigned first, n, cap; /* cap is a power of two */
    struct event **ring, *small[2];
};

void watch_queue_init(struct watch_queue *q);
/* Drops all lines. An empty queue has nothing to free. */
void watch_queue_clear(struct watch_queue *q);
/* Takes LINE. */
void watch_queue_add(struct watch_queue *q, struct event *line);
/* Gives the first line. */
struct event *watch_queue_take(struct watch_queue *q);

/* The I-th line, borrowed. */
static inline struct event *watch_queue_at(const struct watch_queue *q, unsigned i)
{
    return q->ring[(q->first + i) & (q->cap - 1)];
}
