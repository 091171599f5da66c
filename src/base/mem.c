/* mem: malloc with the two promises of mem.h. */
#include "base/mem.h"

#include <malloc.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* 0: no failures asked for; 1: every try fails; n: the n-th try from now is the first to fail. */
static atomic_uint fail_countdown;

static bool try_must_fail(void)
{
    unsigned n = atomic_load_explicit(&fail_countdown, memory_order_relaxed);

    while (CP_UNLIKELY(n > 1)) {
        if (atomic_compare_exchange_weak(&fail_countdown, &n, n - 1))
            return false;
    }
    return n == 1;
}

void mem_fail_after(unsigned n)
{
    atomic_store(&fail_countdown, n);
}

CP_NORETURN static void out_of_memory(size_t n)
{
    fprintf(stderr,
            "copse: out of memory: the system refused %zu more bytes. Raise the limit of the "
            "container, unit or ulimit; for a server, keep --max-memory below it\n",
            n);
    _exit(EXIT_FAILURE);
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
    return try_must_fail() ? NULL : malloc(n > 0 ? n : 1);
}

void *mem_try_realloc(void *p, size_t n)
{
    return try_must_fail() ? NULL : realloc(p, n > 0 ? n : 1);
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

void mem_free(void *p)
{
    free(p);
}

void mem_trim(void)
{
    (void)malloc_trim(0);
}
