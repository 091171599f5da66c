/* fence: COPSE_FENCE, the locks that writes depend on. One line `KEY@N` for each: N is the
 * createdIndex that the key must have. */
#pragma once

#include "base/buf.h"
#include "base/check.h"

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

bool fence_is_set(void);
/* Adds a lock to the environment. */
void fence_add(struct span key, uint64_t created_index);
/* Puts a condition for each lock before those in the array CONDITIONS. 0, or ERR_USAGE with the
 * reason in WHY. */
int fence_add_conditions(json_t *conditions, struct buf *why) CP_MUST_CHECK;
