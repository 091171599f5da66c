/* Prints what was rendered. On a terminal, lines with control characters are quoted. */
#pragma once

#include "deliver/inputs/content.h"

#include <jansson.h>

/* The result of a rendering. */
struct view {
    const struct tree_node *content; /* NULL: there is none */
    struct span name;                /* that it gets as a file, if it is one */
};

void view_print_text(struct span text);
/* An only file is printed as it is. Each of several gets a heading. */
void view_print_files(const struct view *view);
/* Prints a unified diff, but no line of the files whose paths are in the object `closed`, which may
 * be NULL. The path of an only file is empty. Returns true if there is a difference. */
bool view_print_diff(const struct view *before, const struct view *after, const json_t *closed);
/* Prints each value with its path and the key that has set it. `separator` joins the names. A
 * value gets only its size if that key is in the object `closed`. */
void view_print_origins(const struct document_node *top, char separator, const json_t *closed,
                        bool hides_decrypted);
