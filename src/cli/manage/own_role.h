/* The role that `user add --read DIR --write DIR` makes for a user. */
#pragma once

#include "cli/common/opts.h"

/* Appends the role as JSON, or nothing without these options. Returns 0, or ERR_USAGE with `why`.
 */
int own_role_body(struct buf *body, const char *name, const struct opts *o,
                  struct buf *why) CP_MUST_CHECK;
