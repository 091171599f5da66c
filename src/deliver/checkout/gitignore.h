/* Reads the ignore rules of a work tree, for when git is missing or refuses to answer. Unlike git,
 * it does not know which files are tracked in spite of a rule, nor the user's global rules. */
#pragma once

#include "base/err.h"

#include <stdbool.h>

/* Sets `is_named` to whether the .gitignore files or the info/exclude of the work tree around
 * `real` name it, or a directory above it. `real` is absolute and has no links. Outside of a work
 * tree, nothing is named, except in a hook of git: there all .gitignore files above `real` count.
 * Fails if such a file cannot be read. */
int gitignore_names(const char *real, bool is_dir, bool *is_named, struct err *e) CP_MUST_CHECK;
