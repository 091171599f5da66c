/* path_pattern: see path_pattern.h. */
#include "client/tree/path_pattern.h"

#include "base/buf.h"

#include <fnmatch.h>
#include <stdio.h>
#include <string.h>

/* Returns what follows the first directories of `path` that match `piece`, or NULL. */
static char *skip_match(const char *piece, char *path)
{
    for (char *slash = strchr(path, '/'); slash != NULL; slash = strchr(slash + 1, '/')) {
        *slash = '\0';

        bool matches = fnmatch(piece, path, FNM_PATHNAME) == 0;

        *slash = '/';
        if (matches)
            return slash + 1;
    }
    return NULL;
}

/* Cuts `pattern` into the pieces between its double stars. Each piece takes its first match, which
 * leaves the most for the next ones, so nothing is tried twice. */
static bool matches_at_any_depth(char *pattern, char *path)
{
    bool may_skip = false;

    for (; strncmp(pattern, "**/", 3) == 0; pattern += 3)
        may_skip = true;

    char *rest = strstr(pattern, "/**/");

    if (rest != NULL)
        *rest++ = '\0';
    while (fnmatch(pattern, path, FNM_PATHNAME | FNM_LEADING_DIR) != 0) {
        path = strchr(path, '/');
        if (!may_skip || path == NULL)
            return false;
        path++;
    }
    if (rest == NULL)
        return true;
    path = skip_match(pattern, path);
    return path != NULL && matches_at_any_depth(rest, path);
}

enum path_match path_pattern_match(struct span given, struct span path)
{
    bool is_name = !span_contains(given, SPAN("/"));
    char pattern[sizeof("**/") + PATH_PATTERN_MAX_BYTES];
    SCOPED(buf) text = {0};
    enum path_match result = PATH_MATCH_NONE;

    given = span_from(given, span_starts(given, SPAN("./")) ? 2 : 0);
    snprintf(pattern, sizeof(pattern), "%s%.*s", is_name ? "**/" : "", (int)given.len, given.ptr);
    buf_span(&text, path);
    if (fnmatch(pattern, buf_cstr(&text), FNM_PATHNAME | FNM_LEADING_DIR) == 0)
        result = PATH_MATCH_PLAIN;
    else if (strstr(pattern, "**/") != NULL && matches_at_any_depth(pattern, text.ptr))
        result = is_name ? PATH_MATCH_PLAIN : PATH_MATCH_OTHER_DEPTH;
    return result;
}

int path_patterns_check(struct path_patterns patterns, const char *option, struct err *e)
{
    for (size_t i = 0; i < patterns.count; i++) {
        const char *pattern = patterns.items[i];
        size_t bytes = strlen(pattern);

        if (bytes == 0 || bytes > PATH_PATTERN_MAX_BYTES)
            return err_set(e, ERR_USAGE, "%s: a pattern must have from 1 to %d bytes", option,
                           PATH_PATTERN_MAX_BYTES);
        if (pattern[0] == '/' || strncmp(pattern, "./", 2) == 0 || pattern[bytes - 1] == '/')
            return err_set(e, ERR_USAGE,
                           "%s takes a name or a relative path, with no slash at either end, such "
                           "as '*.md' or hosts/test",
                           option);
    }
    return 0;
}

bool path_patterns_match(struct path_patterns patterns, struct span path)
{
    for (size_t i = 0; i < patterns.count && path.len > 1; i++) {
        if (path_pattern_match(span_of(patterns.items[i]), span_from(path, 1)) != PATH_MATCH_NONE)
            return true;
    }
    return false;
}
