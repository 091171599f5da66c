/* mem: malloc with the two promises of mem.h. */
#include "base/mem.h"

#include <malloc.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define ADVICE                                                                                     \
    "Raise the limit of the container, unit or ulimit; for a server, keep --max-memory below it\n"

CP_NORETURN static void out_of_memory(size_t n)
{
    fprintf(stderr, "copse: out of memory: the system refused %zu more bytes. " ADVICE, n);
    _exit(EXIT_FAILURE);
}

void *mem_require(void *p)
{
    if (p == NULL) {
        fputs("copse: out of memory in a library. " ADVICE, stderr);
        _exit(EXIT_FAILURE);
    }
    return p;
}

void *mem_alloc(size_t n)
{
    void *p = malloc(n > 0 ? n : 1);

    if (p == NULL)
        out_of_memory(n);
    return p;
}

void *mem_zalloc(size_t n)
{
    void *p = calloc(1, n > 0 ? n : 1);

    if (p == NULL)
        out_of_memory(n);
    return p;
}

void *mem_realloc(void *p, size_t n)
{
    void *q = realloc(p, n > 0 ? n : 1);

    if (q == NULL)
        out_of_memory(n);
    return q;
}

void *mem_try(size_t n)
{
    return malloc(n > 0 ? n : 1);
}

void *mem_try_realloc(void *p, size_t n)
{
    return realloc(p, n > 0 ? n : 1);
}

void *mem_grow(void *items, size_t count, size_t item_bytes)
{
    if ((count & (count - 1)) != 0)
        return items;
    return mem_realloc(items, (count > 0 ? 2 * count : 1) * item_bytes);
}

void *mem_dup(const void *p, size_t n)
{
    void *q = mem_alloc(n);

    if (n > 0)
        memcpy(q, p, n);
    return q;
}

char *mem_strdup(const char *s)
{
    return mem_dup(s, strlen(s) + 1);
}

char *mem_printf(const char *fmt, ...)
{
    char *text;
    va_list args;

    va_start(args, fmt);
    int n = vasprintf(&text, fmt, args);
    va_end(args);
    if (n < 0)
        out_of_memory(strlen(fmt));
    return text;
}

void mem_free(void *p)
{
    free(p);
}

/* ---- the cache ---- */

/* A class has the blocks of one size: 8, 24, 40 bytes and so on. These are the sizes that glibc
 * rounds to, so a cached block takes no more memory than an ordinary one. */
#define CLASS_OF(bytes) (((bytes) + 7) / 16)

/* A thread that finds a class busy does not wait, but uses glibc. */
static struct size_class {
    _Alignas(64) atomic_bool busy;
    size_t bytes; /* of all blocks */
    void *first;  /* each block begins with a pointer to the next */
} classes[CLASS_OF(MEM_CACHED_BLOCK_BYTES) + 1];

/* What all classes together have beyond MEM_CACHED_CLASS_BYTES, and how much they may have. */
static atomic_size_t extra_bytes, extra_bytes_max;

void mem_cache_allow_extra(size_t bytes)
{
    atomic_store(&extra_bytes_max, bytes);
}

/* Threads that come at the same time may each exceed the limit by one block. */
static bool take_extra(size_t bytes)
{
    if (atomic_load(&extra_bytes) + bytes > atomic_load(&extra_bytes_max))
        return false;
    atomic_fetch_add(&extra_bytes, bytes);
    return true;
}

/* The address sanitizer must see every free and every exact size. */
static bool is_cached(size_t n)
{
    return !CP_ADDRESS_SANITIZER && n <= MEM_CACHED_BLOCK_BYTES;
}

static size_t class_block_bytes(size_t n)
{
    return CLASS_OF(n) * 16 + 8;
}

static bool class_try_lock(struct size_class *c)
{
    return !atomic_exchange_explicit(&c->busy, true, memory_order_acquire);
}

static void class_unlock(struct size_class *c)
{
    atomic_store_explicit(&c->busy, false, memory_order_release);
}

/* Returns a block for N bytes, or NULL. */
static void *class_take(size_t n)
{
    struct size_class *c = &classes[CLASS_OF(n)];

    if (!class_try_lock(c))
        return NULL;

    void *p = c->first;

    if (p != NULL) {
        memcpy(&c->first, p, sizeof(c->first));
        if (c->bytes > MEM_CACHED_CLASS_BYTES)
            atomic_fetch_sub(&extra_bytes, class_block_bytes(n));
        c->bytes -= class_block_bytes(n);
        __builtin_prefetch(c->first, 1);
    }
    class_unlock(c);
    return p;
}

/* Returns false if P, a block for N bytes, stays the caller's. */
static bool class_keep(size_t n, void *p)
{
    struct size_class *c = &classes[CLASS_OF(n)];

    if (!class_try_lock(c))
        return false;

    bool has_room = c->bytes + class_block_bytes(n) <= MEM_CACHED_CLASS_BYTES ||
                    take_extra(class_block_bytes(n));

    if (has_room) {
        memcpy(p, &c->first, sizeof(c->first));
        c->first = p;
        c->bytes += class_block_bytes(n);
    }
    class_unlock(c);
    return has_room;
}

void *mem_alloc_cached(size_t n)
{
    if (!is_cached(n))
        return mem_alloc(n);

    void *p = class_take(n);

    return p != NULL ? p : mem_alloc(class_block_bytes(n));
}

void *mem_shrink_cached(void *p, size_t n)
{
    if (!is_cached(n))
        return mem_realloc(p, n);

    void *q = memcpy(mem_alloc_cached(n), p, n);

    free(p);
    return q;
}

void mem_free_cached(void *p, size_t n)
{
    /* With the cache on, a wrong size would corrupt the heap. */
    CP_ASSERT(!CP_ADDRESS_SANITIZER || malloc_usable_size(p) >= n);
    if (!is_cached(n) || !class_keep(n, p))
        free(p);
}

void mem_trim(void)
{
    /* glibc sets up its allocator at the first call, without a lock. Under a sanitizer or another
     * allocator, that first call can be this malloc_trim, and two at once would crash. */
    static pthread_mutex_t trim_lock = PTHREAD_MUTEX_INITIALIZER;

    for (size_t n = 8; n <= MEM_CACHED_BLOCK_BYTES; n += 16) {
        for (void *p; (p = class_take(n)) != NULL;)
            free(p);
    }
    pthread_mutex_lock(&trim_lock);
    (void)malloc_trim(0);
    pthread_mutex_unlock(&trim_lock);
}
