/* The lines in which two texts differ. */
#pragma once

#include "base/buf.h"

/* Removed and added lines. With more, all lines from the first difference to the last count as
 * changed. */
#define LINE_DIFF_CHANGES_MAX 4096

/* Appends each removed line with `-` and each added line with `+`, indented. */
void line_diff(struct buf *out, struct span before, struct span after);
/* Appends the hunks as `diff -U0` prints them. The lines keep their control characters. */
void line_diff_unified(struct buf *out, struct span before, struct span after);
