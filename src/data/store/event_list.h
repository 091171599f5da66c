/* event_list: past events in index order, in blocks that several holders share. A block has one
 * writer, which only appends; a block that is not written any more may be read by any thread that
 * holds a reference. */
#pragma once

#include "data/store/event.h"

#include <stddef.h>

#define EVENT_BLOCK 256

struct event_block {
    atomic_uint refs;
    unsigned n;
    uint64_t begun_ms;                 /* the writer's own */
    struct event *events[EVENT_BLOCK]; /* one reference each */
};

struct event_block *event_block_new(void);
struct event_block *event_block_ref(struct event_block *b);
/* NULL is fine. */
void event_block_unref(struct event_block *b);
/* Shares E. */
void event_block_add(struct event_block *b, struct event *e);
/* The place of the first event of B with an index above AFTER; b->n if there is none. */
unsigned event_block_behind(const struct event_block *b, uint64_t after);

struct event_list {
    struct event_block **blocks; /* one reference each */
    size_t n_blocks;
    unsigned skipped; /* events at the front of the first block that do not belong to the list */
};

void event_list_fini(struct event_list *l);

/* Starts zeroed. */
struct event_cursor {
    size_t block;
    unsigned at;
};
/* The next event, borrowed, or NULL. */
struct event *event_list_next(const struct event_list *l, struct event_cursor *c);
