/* Looks at jq programs and their output, mainly for mistakes that jq does not report. Pure. */
#pragma once

#include "base/buf.h"

/* Whether there is more than comments, imports and definitions. If not, jq 1.6 prints its whole
 * input. */
bool jq_has_expression(struct span program);
/* Whether the program begins with `include` or `import`, after any comments. */
bool jq_has_import(struct span program);
/* Whether to define $file; see named_files.h. The variable also shows in $ARGS, so it would change
 * the output of a program that reads $ARGS. */
bool jq_gets_file(struct span program);
/* Whether the program names $file, but does not get it for that reason. */
bool jq_misses_file(struct span program);
/* The first line of `output` with the word null, which jq prints for a missing name; or 0. */
uint32_t jq_find_null(struct span output);
