/* span: borrowed bytes. They may hold NUL and any other byte; they are never NUL-terminated by
 * promise. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <string.h>
#include <strings.h>

struct span {
    const char *ptr;
    size_t len;
};

#define SPAN(literal) ((struct span){(literal), sizeof(literal) - 1})

static inline struct span span_of(const char *s)
{
    return (struct span){s, strlen(s)};
}

static inline struct span span_make(const void *ptr, size_t len)
{
    return (struct span){ptr, len};
}

static inline bool span_eq(struct span a, struct span b)
{
    return a.len == b.len && (a.len == 0 || memcmp(a.ptr, b.ptr, a.len) == 0);
}

/* Order of the bytes as unsigned numbers; a prefix sorts first. */
static inline int span_cmp(struct span a, struct span b)
{
    size_t n = a.len < b.len ? a.len : b.len;
    int c = n > 0 ? memcmp(a.ptr, b.ptr, n) : 0;
    return c != 0 ? c : (a.len > b.len) - (a.len < b.len);
}

/* span_cmp for qsort and bsearch on an array of spans. */
static inline int span_cmp_items(const void *a, const void *b)
{
    return span_cmp(*(const struct span *)a, *(const struct span *)b);
}

static inline bool span_starts(struct span s, struct span prefix)
{
    return s.len >= prefix.len && (prefix.len == 0 || memcmp(s.ptr, prefix.ptr, prefix.len) == 0);
}

static inline bool span_contains(struct span s, struct span part)
{
    return s.len >= part.len && (part.len == 0 || memmem(s.ptr, s.len, part.ptr, part.len) != NULL);
}

/* The bytes from offset FROM on; FROM must not lie behind the end. An empty span may have no
 * address to add to. */
static inline struct span span_from(struct span s, size_t from)
{
    return (struct span){from > 0 ? s.ptr + from : s.ptr, s.len - from};
}

static inline bool span_ends(struct span s, struct span suffix)
{
    return s.len >= suffix.len && span_eq(span_from(s, s.len - suffix.len), suffix);
}

#define SPAN_WHITESPACE " \t\n\v\f\r"

/* Returns S without those bytes at its end that occur in SET. NUL is never trimmed. */
static inline struct span span_trim_end(struct span s, const char *set)
{
    while (s.len > 0 && memchr(set, s.ptr[s.len - 1], strlen(set)) != NULL)
        s.len--;
    return s;
}

/* The same at both ends. */
static inline struct span span_trim(struct span s, const char *set)
{
    while (s.len > 0 && memchr(set, s.ptr[0], strlen(set)) != NULL)
        s = span_from(s, 1);
    return span_trim_end(s, set);
}

static inline struct span span_trim_space(struct span s)
{
    return span_trim(s, SPAN_WHITESPACE);
}

/* Returns the bytes before the first `separator`, or all. `*rest` becomes what follows it. */
static inline struct span span_cut(struct span *rest, char separator)
{
    const char *at = rest->len > 0 ? memchr(rest->ptr, separator, rest->len) : NULL;
    struct span part = {rest->ptr, at != NULL ? (size_t)(at - rest->ptr) : rest->len};
    /* In two steps, because GCC 12 warns that the sum of both might overflow. */
    *rest = span_from(span_from(*rest, part.len), at != NULL);
    return part;
}

/* Has it an ASCII control character? TAB and DEL count. */
static inline bool span_has_control(struct span s)
{
    for (size_t i = 0; i < s.len; i++) {
        if ((unsigned char)s.ptr[i] < ' ' || s.ptr[i] == 0x7f)
            return true;
    }
    return false;
}

/* Ignores the case of ASCII letters. */
static inline bool span_eq_nocase(struct span s, const char *word)
{
    return s.len == strlen(word) && (s.len == 0 || strncasecmp(s.ptr, word, s.len) == 0);
}
