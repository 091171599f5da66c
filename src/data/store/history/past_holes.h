/* past_holes: the paths whose changes a rule has forgotten, although it keeps older changes of
 * other paths. A read that would need such a change is refused.
 *
 * `recent` gets a hole for a path that is too busy, or wiped (past_thin.h). From feature level 6
 * on, a rule gets one for a write that exceeds its size. The holes of a rule are in snapshots, so
 * all members must make the same ones: to change a limit of this file, raise the feature level. */
#pragma once

#include "data/store/history/past.h"

struct draft;

#define PAST_HOLES_MAX       128
#define PAST_HOLE_PATH_BYTES 236

/* Changes at or below the path may be missing, up to that index and wall time. So the rule has no
 * earlier state of the path, nor of a key above or below it. */
struct past_hole {
    uint64_t until;
    int64_t until_ns;
    uint32_t path_len;
    char path[PAST_HOLE_PATH_BYTES];
};

/* Immutable. A hole that ends at or before the oldest index of its rule no longer counts. */
struct past_holes {
    struct pool_block block;
    size_t n;
    struct past_hole hole[];
};

static inline struct span past_hole_path(const struct past_hole *hole)
{
    return span_make(hole->path, hole->path_len);
}

/* Walks the holes of RULE that count. Begin with HOLE as NULL. Returns NULL at the end. */
const struct past_hole *past_holes_next(const struct past_rule *rule, const struct past_hole *hole);

/* PATH, or the nearest directory above it whose path is short enough for a hole. */
struct span past_holes_shorten(struct span path);
/* A hole for PATH, or for that directory, which ends with the transaction of LAST. */
struct past_hole past_holes_make(struct span path, const struct past_change *last);

/* Adds HOLE to RULE, which the draft owns, in the place of the holes at or below its path. If the
 * rule has too many, those of the directory with the most become one. If no directory but the root
 * can take HOLE, the rule drops all its changes up to the end of HOLE. */
void past_holes_add(struct draft *d, struct past_rule *rule, const struct past_hole *hole);
/* For a loader: adds HOLE as it is. RULE must have room for it. */
void past_holes_append(struct draft *d, struct past_rule *rule, const struct past_hole *hole);

void past_holes_sort(struct span *paths, size_t n);
/* Finds the key or directory that holds the most of these sorted PATHS. From the root, it steps to
 * the child with the most, as long as that has at least three. So the result is a key that occurs
 * often, a directory in which no child stands out, or the root. It borrows from PATHS. */
struct span past_holes_find_heaviest(const struct span *paths, size_t n);
