/* path_pattern: see path_pattern.h. */
#include "client/tree/path_pattern.h"

#include "base/buf.h"
#include "base/json/jsonw.h"

#include <fnmatch.h>
#include <stdio.h>
#include <string.h>

/* ---- characters ---- */

/* fnmatch counts bytes unless it has a locale, which a static program may not find. So pattern and
 * path are first rewritten with one byte for each character beyond ASCII. That byte tells whether
 * it is one of the pattern's, or between which two of those it lies, so ranges keep their meaning.
 */
struct alphabet {
    size_t count;
    struct span wide[PATH_PATTERN_MAX_WIDE + 1]; /* of the pattern, each once */
};

/* A byte that is not UTF-8 counts as a character. */
static struct span cut_character(struct span *text)
{
    const unsigned char *first = (const unsigned char *)text->ptr;
    size_t bytes = *first < 0x80 ? 1 : jsonw_wide_len(first, text->len);
    struct span character = span_make(text->ptr, bytes > 0 ? bytes : 1);

    *text = span_from(*text, character.len);
    return character;
}

static bool is_wide(struct span character)
{
    return (unsigned char)character.ptr[0] >= 0x80;
}

/* The result is odd for a character of the alphabet. UTF-8 sorts like the characters themselves. */
static unsigned rank_of(const struct alphabet *alphabet, struct span character)
{
    unsigned rank = 0;

    for (size_t i = 0; i < alphabet->count; i++) {
        int order = span_cmp(alphabet->wide[i], character);

        rank += order < 0 ? 2 : order == 0 ? 1 : 0;
    }
    return rank;
}

/* Returns false if `pattern` has too many different characters beyond ASCII. */
static bool read_alphabet(struct alphabet *alphabet, struct span pattern)
{
    alphabet->count = 0;
    while (pattern.len > 0 && alphabet->count <= PATH_PATTERN_MAX_WIDE) {
        struct span character = cut_character(&pattern);

        if (is_wide(character) && rank_of(alphabet, character) % 2 == 0)
            alphabet->wide[alphabet->count++] = character;
    }
    return alphabet->count <= PATH_PATTERN_MAX_WIDE;
}

static void add_narrowed(struct buf *out, const struct alphabet *alphabet, struct span text)
{
    while (text.len > 0) {
        struct span character = cut_character(&text);

        buf_char(out,
                 is_wide(character) ? (char)(0x80 + rank_of(alphabet, character)) : *character.ptr);
    }
}

/* Other patterns match the same names whether they count bytes or characters. */
static bool counts_characters(struct span pattern)
{
    return span_contains(pattern, SPAN("?")) || span_contains(pattern, SPAN("["));
}

/* ---- matching ---- */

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

static enum path_match match_bytes(struct span given, struct span path)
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

enum path_match path_pattern_match(struct span pattern, struct span path)
{
    struct alphabet alphabet;
    SCOPED(buf) narrow_pattern = {0}, narrow_path = {0};

    if (!counts_characters(pattern) || !read_alphabet(&alphabet, pattern))
        return match_bytes(pattern, path);
    add_narrowed(&narrow_pattern, &alphabet, pattern);
    add_narrowed(&narrow_path, &alphabet, path);
    return match_bytes(buf_as_span(&narrow_pattern), buf_as_span(&narrow_path));
}

/* Returns what follows the set that begins at `open`, or NULL if that bracket stands for itself. */
static const char *skip_set(const char *open)
{
    const char *at = open + 1 + (open[1] == '!' || open[1] == '^');

    do { /* a ] is a member if it comes first */
        bool is_class = at[0] == '[' && at[1] != '\0' && strchr(":.=", at[1]) != NULL;
        const char *class_end = is_class ? strstr(at + 2, (char[]){at[1], ']', '\0'}) : NULL;

        if (at[0] == '\0')
            return NULL;
        at = class_end != NULL ? class_end + 2 : at + 1 + (at[0] == '\\' && at[1] != '\0');
    } while (at[0] != ']');
    return at + 1;
}

bool path_pattern_is_only_wildcards(const char *pattern)
{
    bool has_star = false;

    for (const char *at = pattern; at != NULL; at = at[0] == '[' ? skip_set(at) : at + 1) {
        if (at[0] == '\0')
            return has_star;
        if (strchr("*?/[", at[0]) == NULL)
            break;
        has_star = has_star || at[0] == '*';
    }
    return false;
}

int path_patterns_check(struct path_patterns patterns, const char *option, struct err *e)
{
    for (size_t i = 0; i < patterns.count; i++) {
        const char *pattern = patterns.items[i];
        size_t bytes = strlen(pattern);
        struct alphabet alphabet;

        if (bytes == 0 || bytes > PATH_PATTERN_MAX_BYTES)
            return err_set(e, ERR_USAGE, "%s: a pattern must have from 1 to %d bytes", option,
                           PATH_PATTERN_MAX_BYTES);
        if (counts_characters(span_of(pattern)) && !read_alphabet(&alphabet, span_of(pattern)))
            return err_set(e, ERR_USAGE,
                           "%s: a pattern with ? or [ may have at most %d different characters "
                           "beyond ASCII",
                           option, PATH_PATTERN_MAX_WIDE);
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
