/* Lengths of time as users write them. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#define DURATION_EXAMPLES "30, 500ms, 2h or 90d"

/* The syntax of all our flags: a number of seconds, or numbers with the units ms, s, m, h, d and w,
 * as in 1d12h. Never negative. */
bool duration_read(const char *text, int64_t *ns);
/* The syntax of etcd's flags, which is that of Go's time.ParseDuration. */
bool duration_read_go(const char *text, int64_t *ns);
