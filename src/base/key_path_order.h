/* The order of keys wherever a tree is walked or merged. Pure. */
#pragma once

#include "base/span.h"

/* Compares clean paths name by name, so that all below a directory follows directly after it.
 * Returns -1, 0 or 1. */
int key_path_order(struct span a, struct span b);
