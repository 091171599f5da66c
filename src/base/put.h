/* put: writes numbers and bytes into space that was counted before. AT moves on. */
#pragma once

#include "base/check.h"
#include "base/span.h"

#include <endian.h>
#include <stdint.h>
#include <string.h>

/* V: a length or a number that fits. */
static inline void put_u32(char **at, size_t v)
{
    CP_ASSERT(v <= UINT32_MAX);

    uint32_t le = htole32((uint32_t)v);

    memcpy(*at, &le, sizeof(le));
    *at += sizeof(le);
}

static inline void put_u64(char **at, uint64_t v)
{
    v = htole64(v);
    memcpy(*at, &v, sizeof(v));
    *at += sizeof(v);
}

static inline void put_span(char **at, struct span s)
{
    if (s.len > 0)
        memcpy(*at, s.ptr, s.len);
    *at += s.len;
}

/* The length, then the bytes. */
static inline void put_counted(char **at, struct span s)
{
    put_u32(at, s.len);
    put_span(at, s);
}
