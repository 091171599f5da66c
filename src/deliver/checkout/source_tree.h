/* The tree that a push wants on the server: its source is read as a document, and each node of
 * that becomes a key. Every directory has an entry, the top too. */
#pragma once

#include "cli/common/opts.h"
#include "cli/tree/tree_input.h"
#include "deliver/checkout/read_path.h"

/* clang-format off */
#define SOURCE_TREE_OPTIONS                                                                        \
    {"git", NULL, OPT_BOOL, NULL, "take only the files that git tracks", NULL},                    \
    {"exclude", NULL, OPT_LIST, "pattern", "leave out what matches; such keys stay as they are",   \
     NULL},                                                                                        \
    {"follow-links", NULL, OPT_BOOL, NULL, "follow links to directories, and out of the source",   \
     NULL}
/* clang-format on */

struct source_tree {
    struct tree_input input;
    struct buf error;    /* why a function has returned false */
    struct buf warnings; /* lines for the user */
};

/* Sets the fields of `out` that SOURCE_TREE_OPTIONS stand for. It borrows from `o`. */
int source_tree_read_options(const struct opts *o, struct read_path *out,
                             struct err *e) CP_MUST_CHECK;
/* Finish the tree in any case. */
bool source_tree_read(struct source_tree *t, const struct read_path *source) CP_MUST_CHECK;
void source_tree_fini(struct source_tree *t);

/* Adds the nodes of `d` as entries, the top at `key`. The error and warnings go to `d`. */
bool source_tree_add_keys(struct tree_input *out, struct document *d, struct span key,
                          const struct exclude *exclude) CP_MUST_CHECK;
