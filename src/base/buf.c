/* buf: growing by half, so that appending costs a constant share of the bytes. */
#include "base/buf.h"

#include "base/mem.h"

#include <stdarg.h>
#include <stdio.h>

#define BUF_FIRST_BYTES 64

void buf_fini(struct buf *b)
{
    if (b->ptr != NULL) /* most buffers of a request stay empty */
        mem_free(b->ptr);
    *b = (struct buf){0};
}

void buf_grow(struct buf *b, size_t n)
{
    CP_ASSERT(b->len <= b->cap);
    CP_ASSERT(n <= SIZE_MAX / 2 - b->len);

    size_t need = b->len + n;
    size_t cap = b->cap + b->cap / 2;

    if (cap < need)
        cap = need;
    if (cap < BUF_FIRST_BYTES)
        cap = BUF_FIRST_BYTES;
    b->ptr = mem_realloc(b->ptr, cap);
    b->cap = cap;
}

void buf_printf(struct buf *b, const char *fmt, ...)
{
    for (;;) {
        va_list args;
        size_t room = b->cap - b->len;

        va_start(args, fmt);
        int n = vsnprintf(room > 0 ? b->ptr + b->len : NULL, room, fmt, args);
        va_end(args);
        CP_ASSERT(n >= 0);
        if ((size_t)n < room) {
            b->len += (size_t)n;
            return;
        }
        buf_reserve(b, (size_t)n + 1);
    }
}

void buf_u64(struct buf *b, uint64_t v)
{
    size_t n = 1;

    for (uint64_t power = 10; n < 20 && v >= power; power *= 10)
        n++;
    buf_reserve(b, n);

    char *first = b->ptr + b->len, *at = first + n;

    b->len += n;
    for (; at > first; v /= 10)
        *--at = (char)('0' + v % 10);
}

void buf_i64(struct buf *b, int64_t v)
{
    if (v < 0)
        buf_char(b, '-');
    buf_u64(b, v < 0 ? -(uint64_t)v : (uint64_t)v);
}

const char *buf_cstr(struct buf *b)
{
    buf_reserve(b, 1);
    b->ptr[b->len] = '\0';
    return b->ptr;
}
