/* A set of clean keys that tells whether another key is at, above or below one of them. That is how
 * a change meets an input. The set is a JSON object, so start with json_object(). */
#pragma once

#include "base/buf.h"

#include <jansson.h>

void key_set_add(json_t *set, struct span key);
bool key_set_meets(const json_t *set, struct span key);
/* The root is its own parent. */
struct span key_set_parent(struct span key);
