/* mem: heap memory. Small sizes of our own never fail: the process ends instead (a replica cannot
 * skip a change for lack of memory). Sizes that a peer chose go through mem_try: it may refuse. */
#pragma once

#include "base/check.h"

#include <stddef.h>

/* Gives N bytes (mem_free); never NULL. */
void *mem_alloc(size_t n) __attribute__((malloc));
void *mem_zalloc(size_t n) __attribute__((malloc));
/* As realloc, never NULL for n > 0. */
void *mem_realloc(void *p, size_t n);
/* Gives N bytes or NULL; for sizes that a peer chose. */
void *mem_try(size_t n) CP_MUST_CHECK;
/* As realloc; NULL leaves P as it was. */
void *mem_try_realloc(void *p, size_t n) CP_MUST_CHECK;
/* Returns `items`, an array that only this function allocates, with room for one more than `count`.
 * Its capacity is the next power of two, so nobody has to store it. `count` may also go down. */
void *mem_grow(void *items, size_t count, size_t item_bytes) CP_MUST_CHECK;
void *mem_dup(const void *p, size_t n);
/* Gives a NUL-terminated copy. */
char *mem_strdup(const char *s);
/* Returns the formatted text (mem_free); never NULL. */
char *mem_printf(const char *fmt, ...) CP_PRINTF(1, 2);
/* Returns `p`, which a library has allocated. If it is NULL, ends the process as mem_alloc does. */
void *mem_require(void *p);
void mem_free(void *p);
/* Gives what is free back to the system, as far as the heap can; walks all of it. */
void mem_trim(void);

/* The cache is for the small blocks that every write allocates and frees. Writes come in batches,
 * and one thread frees what another has allocated. glibc is slow at this, because it caches only
 * seven blocks of a size for each thread. All threads share this cache; mem_trim empties it. */
#define MEM_CACHED_BLOCK_BYTES 1032  /* larger blocks bypass the cache */
#define MEM_CACHED_CLASS_BYTES 65536 /* kept of each size */

/* Lets the cache keep that many more bytes, of all sizes together. At first it keeps none. */
void mem_cache_allow_extra(size_t bytes);

/* Returns N bytes (mem_free_cached); never NULL. */
void *mem_alloc_cached(size_t n) __attribute__((malloc));
/* Takes P, an ordinary block, and returns its first N bytes as a block for mem_free_cached. */
void *mem_shrink_cached(void *p, size_t n) CP_MUST_CHECK;
/* N is the size that P was allocated with. */
void mem_free_cached(void *p, size_t n);
