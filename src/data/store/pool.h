/* pool: the memory of the tree, counted. Sizes are known at release, so that another allocator can
 * stand behind it. */
#pragma once

#include "base/mem.h"

#include <stdint.h>

#define POOL_OVERHEAD_BYTES 16 /* what malloc adds to a block, on average */

struct pool {
    uint64_t live_bytes, blocks;
    uint64_t place_bytes; /* apart, for places are shared and no walk can count them */
};

/* The head of a block that versions share, and that is neither node nor page. */
struct pool_block {
    uint64_t born;
    size_t bytes;
};

/* Counts BLOCK, N bytes from mem_shrink_cached, as the pool's. Returns it. */
static inline void *pool_adopt(struct pool *p, void *block, size_t n)
{
    p->live_bytes += n;
    p->blocks++;
    return block;
}

/* Gives N bytes, aligned to 16 (pool_put); never NULL. */
static inline void *pool_get(struct pool *p, size_t n)
{
    return pool_adopt(p, mem_alloc_cached(n), n);
}

static inline void pool_put(struct pool *p, void *block, size_t n)
{
    CP_ASSERT(p->live_bytes >= n);
    p->live_bytes -= n;
    p->blocks--;
    mem_free_cached(block, n);
}
