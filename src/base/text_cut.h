/* Shortens a text without splitting a character of UTF-8. */
#pragma once

#include "base/span.h"

/* Returns the start of `text`, in up to `bytes_max` bytes. A character that does not fit is left
 * out whole. */
static inline struct span text_cut(struct span text, size_t bytes_max)
{
    if (text.len <= bytes_max)
        return text;

    size_t len = bytes_max;

    while (len > 0 && ((unsigned char)text.ptr[len] & 0xc0U) == 0x80)
        len--;
    return span_make(text.ptr, len);
}
