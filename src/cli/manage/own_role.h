/* A user's own role: it has the user's name, and the rights of --read, --write and --backup. */
#pragma once

#include "client/common/opts.h"

#include <jansson.h>

/* Whether one of these options is given. */
bool own_role_is_wanted(const struct opts *o);
/* Appends the JSON that creates the role. If the role exists, pass it as `held`: the JSON then
 * grants only the missing rights. Appends nothing if there is no right to add. Returns 0, or
 * ERR_USAGE with `why`. */
int own_role_body(struct buf *body, const char *name, const struct opts *o, const json_t *held,
                  struct buf *why) CP_MUST_CHECK;
