/* How the files behind git.h run git. */
#pragma once

#include "deliver/checkout/git.h"

#define GIT "git", "--no-optional-locks", "--literal-pathspecs"

/* Appends the output to `out`. A quiet git shows no messages, and its last line becomes part of the
 * error. `e` may be NULL. */
int git_run(const char *directory, const char *const *words, bool is_quiet, struct buf *out,
            struct err *e) CP_MUST_CHECK;
/* Whether git succeeds, and prints just that text. */
bool git_answers(const char *directory, const char *const *words, struct span line);
/* Sets `directory` to where git must run to see `real`. Returns the name that it has there. */
const char *git_locate(const char *real, struct buf *directory);
bool git_has_entry(struct span directory, const char *name);
/* Whether `directory` is the top of a work tree. */
bool git_is_top(struct span directory);
