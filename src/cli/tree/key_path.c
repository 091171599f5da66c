#include "cli/tree/key_path.h"

int key_path_order(struct span a, struct span b)
{
    size_t n = a.len < b.len ? a.len : b.len, i = 0;

    while (i < n && a.ptr[i] == b.ptr[i])
        i++;
    if (i == n)
        return (a.len > b.len) - (a.len < b.len);
    if (a.ptr[i] == '/' || b.ptr[i] == '/') /* comes before all other bytes */
        return a.ptr[i] == '/' ? -1 : 1;
    return (unsigned char)a.ptr[i] < (unsigned char)b.ptr[i] ? -1 : 1;
}

static struct span without_slash(struct span dir)
{
    return span_eq(dir, SPAN("/")) ? SPAN("") : dir;
}

bool key_path_is_below(struct span key, struct span dir)
{
    dir = without_slash(dir);
    return key.len > dir.len + 1 && span_starts(key, dir) && key.ptr[dir.len] == '/';
}

bool key_path_is_listed(struct span key, struct span dir)
{
    dir = without_slash(dir);
    if (span_eq(without_slash(key), dir))
        return true;
    if (!key_path_is_below(key, dir))
        return false;
    key = span_from(key, dir.len);
    return memmem(key.ptr, key.len, "/_", 2) == NULL;
}

size_t key_path_depth(struct span key)
{
    size_t depth = 0;

    for (size_t i = 0; i + 1 < key.len; i++)
        depth += key.ptr[i] == '/';
    return depth;
}
