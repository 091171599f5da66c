/* path: clean absolute key paths ("/a/b", the root is "/"), taken apart without copying. */
#pragma once

#include "base/key_path_order.h"

#include <stdbool.h>

static inline bool path_is_root(struct span path)
{
    return path.len == 1;
}

/* Takes the first component off *REST; false when none is left. Start with the whole path. */
bool path_next(struct span *rest, struct span *part);
/* Everything before the last component: "/a" of "/a/b", "/" of "/a". PATH is not the root. */
struct span path_parent(struct span path);
/* The last component; empty for the root. */
struct span path_name(struct span path);
/* PATH lies below DIR, not at it; by names, not by bytes: "/dd" is not below "/d". */
bool path_below(struct span path, struct span dir);
/* PATH is DIR, or lies below it. */
bool path_within(struct span path, struct span dir);
/* A name that listings and recursive watchers skip. */
bool path_hidden(struct span name);
/* Absolute, no empty component, no slash at the end, not too long. */
bool path_is_clean(struct span path);

/* Whether one of the two is at or below the other. */
static inline bool path_overlaps(struct span a, struct span b)
{
    return path_within(a, b) || path_within(b, a);
}
