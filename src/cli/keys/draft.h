/* draft: a text in a temporary file, which the user's editor changes.
 *
 * The file has a private directory, which also hides the copies that the editor makes of it. */
#pragma once

#include "base/buf.h"
#include "base/check.h"

#include <stdint.h>

/* A zeroed struct has no file. */
struct draft {
    struct buf dir, path;
    struct span original; /* borrowed */
    struct buf text;      /* as it was last saved, without a line end that only the editor wants */
    bool is_untouched;    /* the file is known to hold no typed text */
    uint64_t editor_ns;   /* how long the editor has last run */
};

/* Whether $VISUAL or $EDITOR is set, or there is a terminal for vi. */
bool draft_has_editor(void);
/* The file gets the suffix of `name`, by which editors choose their mode. This and draft_edit
 * print the reason if they return false. */
bool draft_create(struct draft *d, const char *name, struct span original) CP_MUST_CHECK;
/* Runs the editor, and reads the file. */
bool draft_edit(struct draft *d) CP_MUST_CHECK;
/* The same for a program that reads `original` and prints the text. It needs no draft_create. */
bool draft_filter(struct draft *d, const char *const *filter) CP_MUST_CHECK;
/* Removes the directory. With `keeps_typed`, typed text stays, and the user is told where it is. */
void draft_close(struct draft *d, bool keeps_typed);
