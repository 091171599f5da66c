#include "client/tree/text_store.h"

#include "base/mem.h"

#define BLOCK_BYTES ((size_t)1 << 20)

struct text_block {
    struct text_block *before;
    size_t used, size;
    char bytes[];
};

static void copy(struct text_block *b, struct span s)
{
    if (s.len > 0)
        memcpy(b->bytes + b->used, s.ptr, s.len);
    b->used += s.len;
}

const char *text_store_add(struct text_store *s, struct span a, struct span b)
{
    struct text_block *block = s->newest;
    size_t n = a.len + b.len;

    if (block == NULL || block->size - block->used < n) {
        size_t size = n > BLOCK_BYTES ? n : BLOCK_BYTES;

        block = mem_alloc(sizeof(*block) + size);
        *block = (struct text_block){.before = s->newest, .size = size};
        s->newest = block;
    }

    const char *text = block->bytes + block->used;

    copy(block, a);
    copy(block, b);
    return text;
}

struct span text_store_keep(struct text_store *s, struct span text)
{
    return text.len > 0 ? span_make(text_store_add(s, text, SPAN("")), text.len) : SPAN("");
}

void text_store_fini(struct text_store *s)
{
    while (s->newest != NULL) {
        struct text_block *before = s->newest->before;

        mem_free(s->newest);
        s->newest = before;
    }
}
