/* Limits the files that a failing check leaves in the destination. pull cannot tell them from those
 * that others add at the same time, so it deletes none, and stops retrying that content instead. */
#pragma once

#include "deliver/destination/destination.h"

#define CHECK_LITTER_MAX 100

/* Counts what pull has not written, in the destination and among the moved files. */
size_t check_litter_count(const struct destination *d);
/* Call it once `content` has failed its check in place, and has been undone. `count_before` is from
 * before the check. */
int check_litter_note(const struct destination *d, const struct tree_node *content,
                      size_t count_before, struct err *e) CP_MUST_CHECK;
/* Fails if the checks of this content have left more than CHECK_LITTER_MAX files. */
int check_litter_check(const struct destination *d, const struct tree_node *content,
                       struct err *e) CP_MUST_CHECK;
/* Whether the first delivery has already found the directory empty, before its check left files.
 * These must not keep the fix out. */
bool check_litter_is_all_there_is(const struct destination *d);
