/* names: comma-separated lists of the names that a certificate may have. Pure. */
#pragma once

#include <stdbool.h>
#include <stddef.h>

#define NAME_BYTES 256

/* Takes the next name off LIST into OUT, without the blanks around it; false at the end. */
bool names_next(const char **list, char out[NAME_BYTES]);
/* Is NAME in LIST, or all of it? */
bool names_has(const char *list, const char *name);
