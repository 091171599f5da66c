/* The table of the server's flags, for the help and for completion. */
#pragma once

#include <stdbool.h>
#include <stdio.h>

/* Lists the flags of etcd that have no effect or are refused. */
void options_help_etcd(FILE *out);
/* Finds the next flag that has an effect. `*row` begins at 0. `*argument` is NULL for a switch.
 * Returns false after the last flag. */
bool options_next_flag(size_t *row, const char **flag, const char **argument, const char **text);
