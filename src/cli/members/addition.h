/* addition: what `member add` prints once the cluster has accepted the new member. `members` is the
 * list that includes it, and `id` and `name` are its own. */
#pragma once

#include "client/session/session.h"

#include <jansson.h>

/* Prints the variables that etcdctl prints. */
void addition_print_variables(const json_t *members, const char *id, const char *name);
/* Says on standard error how to start the new member, whose peer URL is `url`, and warns of
 * addresses that cannot work. `has_variables` tells whether the variables were printed. */
void addition_advise(struct session *s, const json_t *members, const char *id, const char *name,
                     const char *url, bool has_variables);
