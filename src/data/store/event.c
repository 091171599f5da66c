#include "data/store/event.h"

#include "base/check.h"
#include "base/mem.h"

static size_t block_bytes(const struct event *e)
{
    return sizeof(*e) + e->path_len + e->json_len;
}

size_t event_head_bytes(struct span path)
{
    return sizeof(struct event) + path.len;
}

struct event *event_of_line(struct buf *b, enum v2_action action, uint64_t index, struct span path)
{
    size_t json_len = b->len - event_head_bytes(path);
    CP_ASSERT(path.len <= UINT32_MAX && json_len <= UINT32_MAX);
    struct event *e = (void *)b->ptr;
    *e = (struct event){
        .action = action,
        .index = index,
        .path_len = (uint32_t)path.len,
        .json_len = (uint32_t)json_len,
    };
    atomic_init(&e->refs, 1);
    if (path.len > 0)
        memcpy(e->bytes, path.ptr, path.len);
    *b = (struct buf){0};
    return mem_shrink_cached(e, block_bytes(e));
}

struct event *event_new(enum v2_action action, uint64_t index, struct span path, struct span json)
{
    struct buf b = {0};
    buf_reserve(&b, event_head_bytes(path) + json.len);
    b.len = event_head_bytes(path);
    buf_span(&b, json);
    return event_of_line(&b, action, index, path);
}

void event_unref(struct event *e)
{
    if (e == NULL)
        return;
    unsigned before = atomic_fetch_sub_explicit(&e->refs, 1, memory_order_acq_rel);
    CP_ASSERT(before > 0);
    if (before == 1)
        mem_free_cached(e, block_bytes(e));
}
