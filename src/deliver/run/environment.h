/* The environment of the program that `run` starts: a variable for each value below the input keys,
 * and then the inherited variables that those do not override. */
#pragma once

#include "deliver/inputs/source.h"
#include "deliver/templates/render.h"

struct environment {
    struct buf text; /* NAME=VALUE, each with a NUL */
    char **entries;  /* point into `text`, and end with NULL */
};

/* Fills the empty `out`. The session says which inherited variable holds its password, which the
 * program does not get. */
enum exit_status environment_make(struct environment *out, struct renderer *renderer,
                                  const struct inputs *inputs, const struct session *session,
                                  struct err *e) CP_MUST_CHECK;
bool environment_equals(const struct environment *a, const struct environment *b);
/* Leaves it empty. */
void environment_fini(struct environment *environment);
