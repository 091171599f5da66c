/* For the fuzzers of files that have a pattern in each line, and hold for all below their
 * directory. An input is a path, a newline, the file at the top, a form feed, and the file in the
 * directory d.
 */
#pragma once

#include "base/buf.h"

#define CHECKOUT_PATH_MAX_BYTES 100

struct checkout_input {
    char path[CHECKOUT_PATH_MAX_BYTES + 1]; /* relative and clean */
    struct span top, inner;
};

enum editor { EDITOR_NONE, EDITOR_CRLF, EDITOR_BLANK_LINES, EDITOR_UTF16, EDITOR_COUNT };

/* The files of the checkout, besides those with the patterns. */
extern const char *const checkout_files[4];

struct checkout_input checkout_read_input(struct span bytes);
/* Returns the absolute path of `name` in a temporary work tree, until the next call. */
const char *checkout_path(const char *name);
/* Writes `text` as the editor would save it, or as it is if that would change its meaning. */
void checkout_save(const char *name, struct span text, enum editor editor);
/* Whether the names of `pattern` match those of `path`, and a double star any number of them. At
 * the end of the pattern, it needs one. It fills a table, so it shares no shortcut with copse. */
bool checkout_matches(struct span pattern, struct span path);
