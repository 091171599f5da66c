#include "data/store/history/past_change.h"

#include "data/store/node.h"
#include "data/store/path.h"

/* A larger buffer becomes the change itself, so that a removed tree is not copied twice. */
#define SCRATCH_BYTES_MAX 65536

/* Stands before each node. */
struct copy {
    uint64_t path_len;
};

static size_t aligned(size_t n)
{
    return (n + 7) & ~(size_t)7;
}

static size_t head_bytes(size_t text_len)
{
    return aligned(offsetof(struct past_change, text) + text_len);
}

static const struct node *node_at(const char *copy)
{
    return (const void *)(copy + sizeof(struct copy));
}

static const char *skip_copy(const char *copy)
{
    return copy + sizeof(struct copy) + aligned(node_size(node_at(copy)));
}

static const char *first_copy(const struct past_change *c)
{
    return (const char *)c + head_bytes((size_t)c->path_len + c->user_len + c->message_len);
}

static const char *first_replaced(const struct past_change *c)
{
    return past_change_removes(c) ? first_copy(c) : skip_copy(first_copy(c));
}

const struct node *past_change_written(const struct past_change *c)
{
    return past_change_removes(c) ? NULL : node_at(first_copy(c));
}

const struct node *past_change_replaced(const struct past_change *c)
{
    const char *copy = first_replaced(c);
    return copy < (const char *)c + c->block.bytes ? node_at(copy) : NULL;
}

void past_copies_begin(struct past_copies *w, const struct past_change *c)
{
    w->at = first_replaced(c);
    w->end = (const char *)c + c->block.bytes;
    buf_clear(&w->path);
    buf_span(&w->path, past_change_path(c));
}

const struct node *past_copies_next(struct past_copies *w)
{
    if (w->at == w->end)
        return NULL;
    const struct copy *copy = (const void *)w->at;
    const struct node *n = node_at(w->at);
    w->path.len = copy->path_len - n->name_len - 1;
    buf_char(&w->path, '/');
    buf_span(&w->path, node_key(n));
    w->at = skip_copy(w->at);
    return n;
}

uint64_t past_change_tree_size(const struct node *n)
{
    if (n == NULL)
        return 0;
    uint64_t size = PAST_NODE_BYTES + n->name_len + n->value_len;
    if (!node_is_dir(n))
        return size;
    const struct node_body *below = node_body(n);
    return size + (below->files + below->dirs) * PAST_NODE_BYTES + below->bytes;
}

uint64_t past_change_written_size(struct span path, size_t value_len)
{
    return PAST_NODE_BYTES + path_name(path).len + value_len;
}

void past_change_begin(struct buf *b, const struct past_change *head, struct span path,
                       struct span user, struct span message)
{
    size_t text_len = path.len + user.len + message.len, bytes = head_bytes(text_len);
    buf_reserve(b, bytes);
    struct past_change *c = (void *)b->ptr;
    *c = *head;
    c->size = text_len;
    c->path_len = (uint32_t)path.len;
    c->user_len = (uint16_t)user.len;
    c->message_len = (uint16_t)message.len;
    b->len = offsetof(struct past_change, text);
    buf_span(b, path);
    buf_span(b, user);
    buf_span(b, message);
    b->len = bytes;
}

void past_change_add(struct buf *b, size_t path_len, const struct node_spec *spec)
{
    size_t bytes = aligned(node_spec_size(spec));
    buf_add(b, &(struct copy){path_len}, sizeof(struct copy));
    buf_reserve(b, bytes);
    node_init((void *)(b->ptr + b->len), spec);
    b->len += bytes;
    struct past_change *c = (void *)b->ptr;
    c->size += PAST_NODE_BYTES + spec->name.len + spec->value.len;
}

struct past_change *past_change_finish(struct buf *b, struct pool *pool)
{
    size_t bytes = b->len;
    struct past_change *c;
    if (b->cap <= SCRATCH_BYTES_MAX) {
        c = memcpy(pool_get(pool, bytes), b->ptr, bytes);
        buf_clear(b);
    } else {
        c = pool_adopt(pool, mem_shrink_cached(b->ptr, bytes), bytes);
        *b = (struct buf){0};
    }
    c->block = (struct pool_block){.born = c->index, .bytes = bytes};
    return c;
}
