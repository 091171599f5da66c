/* The tree that a push wants on the server: its source is read as a document, and each node of
 * that becomes a key. Every directory has an entry, the top too. */
#pragma once

#include "cli/common/opts.h"
#include "cli/document/document.h"
#include "cli/tree/tree_input.h"

struct source_tree {
    struct tree_input input;
    struct buf error;    /* why a function has returned false */
    struct buf warnings; /* lines for the user */
};

/* Reads the source that the command line of push names. Finish the tree in any case. */
bool source_tree_read(struct source_tree *t, const struct opts *o) CP_MUST_CHECK;
void source_tree_fini(struct source_tree *t);

/* Adds the nodes of `d` as entries, the top at `key`. The error and warnings go to `d`. */
bool source_tree_add_keys(struct tree_input *out, struct document *d,
                          struct span key) CP_MUST_CHECK;
