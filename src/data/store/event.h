/* event: one change as watchers, history and the reply see it: counted, immutable, rendered once. */
#pragma once

#include "base/buf.h"
#include "base/proto/v2.h"
#include "base/span.h"

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

struct event {
    atomic_uint refs;
    enum v2_action action;
    bool dir;      /* the node is (was) a directory */
    bool refresh;  /* nobody is told; keeps its place in the history */
    bool replaced; /* a node stood there before: decides 200 or 201 */
    bool was_closed; /* that node was closed to others; false in an event from a snapshot */
    /* To how many pollers the server is sending it. Only this and `refs` ever change. */
    atomic_uint pollers;
    uint64_t index;
    uint32_t path_len, json_len;
    char bytes[]; /* the path, then the JSON line with its newline */
};

/* For a JSON line that is written where it stays: B begins with so many bytes of anything. */
size_t event_head_bytes(struct span path);
/* Makes an event of B, which is empty afterwards; gives one reference. */
struct event *event_of_line(struct buf *b, enum v2_action action, uint64_t index, struct span path);
/* The same from a copy of JSON. */
struct event *event_new(enum v2_action action, uint64_t index, struct span path, struct span json);
void event_unref(struct event *e); /* NULL is fine */

static inline struct event *event_ref(struct event *e)
{
    atomic_fetch_add_explicit(&e->refs, 1, memory_order_relaxed);
    return e;
}

static inline struct span event_path(const struct event *e)
{
    return (struct span){e->bytes, e->path_len};
}

static inline struct span event_json(const struct event *e)
{
    return (struct span){e->bytes + e->path_len, e->json_len};
}
