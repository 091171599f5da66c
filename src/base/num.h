/* num: strict numbers from text. */
#pragma once

#include "base/span.h"

#include <stdint.h>

/* Decimal digits only (leading zeros fine), 0 to 2^64-1; else false. */
bool num_u64(struct span s, uint64_t *out);
/* The same with a sign in front, or none: -2^63 to 2^63-1. */
bool num_i64(struct span s, int64_t *out);
/* 1 t T TRUE true True 0 f F FALSE false False. */
bool num_bool(struct span s, bool *out);
/* Bytes, or with K, M, G or T powers of 1024: 512M, 2g, 2GB, 2Gi, 2GiB. */
bool num_size(struct span s, uint64_t *out);

static inline uint64_t num_min(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

static inline uint64_t num_max(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

/* A - B, or 0 if B is larger. */
static inline uint64_t num_excess(uint64_t a, uint64_t b)
{
    return a > b ? a - b : 0;
}
