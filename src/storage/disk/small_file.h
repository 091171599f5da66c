/* small_file: a file of a few bytes that is written as a whole. */
#pragma once

#include "base/err.h"
#include "base/span.h"

/* DIR/NAME then holds TEXT, durably. A failure may leave a part of it. */
int small_file_write(const char *dir, const char *name, struct span text,
                     struct err *e) CP_MUST_CHECK;
/* Removes it, durably; one that is not there is fine. */
int small_file_remove(const char *dir, const char *name, struct err *e) CP_MUST_CHECK;
