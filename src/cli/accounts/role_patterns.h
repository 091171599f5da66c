/* Reads the patterns of a role, as the server sends it. `verb` is "read" or "write". */
#pragma once

#include "base/span.h"

#include <jansson.h>
#include <stdbool.h>

/* Returns an array that belongs to `role`, or NULL. `role` may be NULL. */
const json_t *role_patterns_get(const json_t *role, const char *verb);
/* Whether the role has exactly this pattern. */
bool role_patterns_has(const json_t *role, const char *verb, struct span pattern);
/* Whether the pattern matches the directory itself, or everything in it. Either gives access to its
 * keys, because a listing shows their values, and the directory's TTL deletes them. */
bool role_patterns_opens(struct span pattern, struct span directory);
/* Warns that the role still has this pattern after a revocation. */
void role_patterns_warn(const json_t *role, const char *verb, struct span pattern);
