/* Runs a program of the system, such as systemctl or tar. */
#pragma once

#include "base/buf.h"
#include "base/err.h"

/* Runs WORDS, which are at least two, and end with NULL. Appends their standard output to OUTPUT,
 * unless that is NULL. An exit status other than 0 is an error, which quotes their last message. */
int tool_run(const char *const *words, struct buf *output, struct err *e) CP_MUST_CHECK;
#define TOOL_RUN(output, e, ...) tool_run((const char *const[]){__VA_ARGS__, NULL}, (output), (e))
