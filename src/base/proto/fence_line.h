/* A fence names the locks that a write depends on. It has one line `KEY@N` for each lock, where N
 * is the createdIndex that the key must have. */
#pragma once

#include "base/num.h"

/* Returns false if LINE has another form. KEY borrows from it. */
static inline bool fence_line_read(struct span line, struct span *key, uint64_t *created_index)
{
    const char *at = line.len > 0 ? memrchr(line.ptr, '@', line.len) : NULL;

    if (at == NULL || at == line.ptr)
        return false;
    *key = span_make(line.ptr, (size_t)(at - line.ptr));
    return num_u64(span_from(line, key->len + 1), created_index);
}
