/* key_path: order and nesting of keys. They must be clean; the root is "" or "/". Pure. */
#pragma once

#include "base/span.h"

#include <stdbool.h>

/* Compares for sorting: the content of a directory follows directly after it. */
int key_path_order(struct span a, struct span b);
/* Whether KEY is in DIR, however deep. */
bool key_path_is_below(struct span key, struct span dir);
/* Whether a recursive listing of DIR shows KEY: it is DIR or below, and no name on the way there
 * begins with an underscore. */
bool key_path_is_listed(struct span key, struct span dir);
size_t key_path_depth(struct span key);
