#include "client/tree/key_path.h"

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
