/* The lines in which two texts differ. */
#pragma once

#include "base/buf.h"

/* Pairs of lines that are compared at most. Beyond that, all lines from the first difference to the
 * last count as changed. */
#define LINE_DIFF_PAIRS_MAX (16U << 20)

/* Appends each removed line with `-` and each added line with `+`, indented. */
void line_diff(struct buf *out, struct span before, struct span after);
/* Appends the hunks as `diff -U0` prints them. The lines keep their control characters. */
void line_diff_unified(struct buf *out, struct span before, struct span after);
