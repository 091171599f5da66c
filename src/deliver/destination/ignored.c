/* The files of others that pull ignores: see ignored.h. */
#include "deliver/destination/ignored.h"

#include <fnmatch.h>

bool ignored_by_options(const struct ignored *ignored, struct span path)
{
    SCOPED(buf) below = {0};

    if (ignored->state != NULL && span_eq(path, span_of(ignored->state)))
        return true;
    if (path.len == 0 || ignored->exclude.count == 0)
        return false;
    buf_char(&below, '/');
    buf_span(&below, path);
    return exclude_has(&ignored->exclude, buf_as_span(&below));
}

static bool has_only_hex_after(const char *name, struct span start)
{
    if (!span_starts(span_of(name), start))
        return false;

    const char *digits = name + start.len;

    return digits[0] != '\0' && digits[strspn(digits, "0123456789abcdefABCDEF")] == '\0';
}

bool ignored_has(const struct ignored *ignored, const char *path)
{
    const char *slash = strrchr(path, '/'), *name = slash != NULL ? slash + 1 : path;

    return strcmp(name, ".git") == 0 || fnmatch(".?*.copse", name, 0) == 0 ||
           has_only_hex_after(name, SPAN(".nfs")) ||
           has_only_hex_after(name, SPAN(".fuse_hidden")) ||
           ignored_by_options(ignored, span_of(path));
}
