/* Finds two mistakes in jq programs after which jq still ends with status 0. Pure. */
#pragma once

#include "base/buf.h"

/* Whether there is more than comments, imports and definitions. If not, jq 1.6 prints its whole
 * input. */
bool jq_has_expression(struct span program);
/* The first line of `output` with the word null, which jq prints for a missing name; or 0. */
uint32_t jq_find_null(struct span output);
