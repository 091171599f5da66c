/* A set of clean keys. Another key meets the set if it is at, above or below one of them. For
 * example, a change touches an input if the input meets the changed keys. The set is a JSON object,
 * so start with json_object(). */
#pragma once

#include "base/buf.h"

#include <jansson.h>

void key_set_add(json_t *set, struct span key);
bool key_set_meets(const json_t *set, struct span key);
/* The root is its own parent. */
struct span key_set_parent(struct span key);
