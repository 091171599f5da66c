/* Refuses to found an empty store where the operator probably expects earlier data. These checks
 * only read files. bootstrap.c decides whether a start is a founding. */
#pragma once

#include "server/options/options.h"

/* Returns ERR_USAGE if the data directory has an unfinished restore in place of a member. */
int founding_check_restore(const struct options *o, struct err *e) CP_MUST_CHECK;
/* For a member without a write-ahead log. Fails if there are signs of an earlier store, in the data
 * directory or beside it. `is_alone` says that the new cluster would have one member. */
int founding_check_earlier_data(const struct options *o, bool is_alone,
                                struct err *e) CP_MUST_CHECK;
/* Whether NAME is called like a default data directory, has data, and no server runs on it.
 * True also if it cannot be read, as after a run as root. */
bool founding_check_is_unused_data(const char *name);
