/* Writes the target of a plan into the stage of a destination, from where it is put in place. */
#pragma once

#include "deliver/destination/destination.h"

/* What a check with {} gets as copies of the files that stay. Each file counts as at least 4 KiB.
 * Beyond that it gets symbolic links to them. */
#define STAGE_COPIES_MAX_MIB 64

/* Durably. Unchanged files become hard links to those in place. */
int stage_write(const struct destination *d, const struct round_plan *plan,
                struct err *e) CP_MUST_CHECK;
/* The same, in place of what the stage has. */
int stage_write_again(const struct destination *d, const struct round_plan *plan,
                      struct err *e) CP_MUST_CHECK;

/* For a check, which may change what it gets. So the unchanged files are copies, and so are the
 * edits and the files of others that stay. */
int stage_write_for_check(const struct destination *d, const struct round_plan *plan,
                          struct err *e) CP_MUST_CHECK;
/* After that check has passed: makes the stage what stage_write would have made of `plan`, which is
 * newer than the `checked` one. What the check has done to new files stays, and `sums` gets the
 * sums of those. */
int stage_settle(const struct destination *d, const struct round_plan *checked,
                 const struct round_plan *plan, struct buf *sums, struct err *e) CP_MUST_CHECK;

/* After an undo: the unchanged files were linked into the rejected content. Writes those anew that
 * were edited meanwhile, and keeps the edits as copies. */
int stage_repair(struct destination *d, const struct round_survey *survey,
                 struct err *e) CP_MUST_CHECK;
