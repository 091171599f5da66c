/* The tree that a push wants on the server, and the readers that build it.
 *
 * A reader walks its input: it enters a name, adds a value or a directory there, and leaves it.
 * Names and sizes are checked here, for all formats. Every directory has an entry, the top too. */
#pragma once

#include "cli/common/opts.h"
#include "cli/tree/tree_input.h"

/* Only the differences must fit into a transaction, so a source may be larger than one. */
#define SOURCE_KEYS_MAX  65536
#define SOURCE_BYTES_MAX ((size_t)32 << 20) /* of a file, and of all keys and values */

struct source_tree {
    struct tree_input input;
    size_t values, bytes;
    struct buf key; /* where the reader is; empty for the root */
    size_t depth;   /* of that key */

    /* Where the reader is in its input. */
    const char *file;
    uint32_t line; /* 0: none */

    struct buf error;    /* why a function has returned false */
    struct buf warnings; /* lines for the user */
};

/* Reads the source that the command line of push names. Finish the tree in any case. */
bool source_tree_read(struct source_tree *t, const struct opts *o) CP_MUST_CHECK;

/* Begins at `key`, as the user has typed it. Finish the tree in any case. */
bool source_tree_init(struct source_tree *t, const char *file, struct span key) CP_MUST_CHECK;
void source_tree_fini(struct source_tree *t);

bool source_tree_enter(struct source_tree *t, struct span name) CP_MUST_CHECK;
bool source_tree_enter_item(struct source_tree *t, size_t position) CP_MUST_CHECK;
void source_tree_leave(struct source_tree *t);
bool source_tree_add_value(struct source_tree *t, struct span value) CP_MUST_CHECK;
bool source_tree_add_directory(struct source_tree *t, bool is_list) CP_MUST_CHECK;
/* Sorts the entries, and refuses duplicate names. */
bool source_tree_end(struct source_tree *t) CP_MUST_CHECK;

/* Sets the error to "FILE:LINE: …", and returns false. */
bool source_tree_refuse(struct source_tree *t, const char *fmt, ...) CP_PRINTF(2, 3);
/* The same with `before`, then `text` in quotes, then `after`. */
bool source_tree_refuse_text(struct source_tree *t, const char *before, struct span text,
                             const char *after);
bool source_tree_refuse_size(struct source_tree *t);

/* The readers of text need a line end at its end, and a NUL behind that. */
typedef bool source_reader(struct source_tree *t, struct span text);
source_reader source_read_json, source_read_yaml, source_read_env;
/* Prepares `text`, which is as the user has saved it, and calls `read`. */
bool source_read_text(struct source_tree *t, source_reader *read, struct buf *text) CP_MUST_CHECK;
/* Reads the file or directory `t->file`. `format` is the value of --format, or NULL. */
bool source_read_path(struct source_tree *t, const char *format) CP_MUST_CHECK;
