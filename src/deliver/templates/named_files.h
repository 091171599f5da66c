/* The files that a template names itself, with `call file(...)` in Jinja or `$file` in jq.
 *
 * Both engines print each file as the JSON list [MARK, NAME..., TEXT], amid their other output. The
 * mark is random, and is drawn after the values were read, so no value can imitate such a list. */
#pragma once

#include "client/document/document.h"

#define NAMED_FILES_MARK_BYTES 41

struct named_file {
    struct span path; /* the names, with slashes between them */
    struct span text;
};

/* Begins zeroed, with the first three fields set. */
struct named_files {
    struct document *out; /* keeps the paths and texts, and gets the error */
    const char *mark;
    bool hides_bad_names; /* they could be secrets */
    struct named_file *items;
    size_t count;
    struct buf other_text;
};

void named_files_draw_mark(char mark[NAMED_FILES_MARK_BYTES]);
/* Splits the output of one template, which must contain the mark, into files and other text.
 * Refuses a name that could lead out of its directory, or is probably a mistake. */
bool named_files_read(struct named_files *files, struct span output) CP_MUST_CHECK;
/* Adds the files to the open map of `out`. The caller must check that map for duplicate names. */
bool named_files_add(struct named_files *files) CP_MUST_CHECK;
void named_files_fini(struct named_files *files);
