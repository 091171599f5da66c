/* pull --config-file: YAML with the names of the options, and `key` and `dest`. */
#pragma once

#include "base/err.h"
#include "cli/common/opts.h"
#include "cli/document/document.h"

/* The options of a command line, and below them those of the file. */
struct settings_file {
    struct buf text;
    struct opts global, own;
    struct document document; /* holds the strings */
};

/* Without --config-file, `out` has the options as they are. It borrows from them. Call
 * settings_file_fini in any case. */
int settings_file_read(struct settings_file *out, const struct opts *global, const struct opts *own,
                       struct err *e) CP_MUST_CHECK;
void settings_file_fini(struct settings_file *file);
