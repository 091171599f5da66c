/* The listing of one key, which ls and stat share. */
#pragma once

#include "cli/keys/key_read.h"

/* Whether the output is a list of names, and not the whole response. */
bool ls_prints_names(const struct session *s);
/* Prints the listing in the format of --output, or the reason of a failure. */
enum exit_status ls_print(struct session *s, const struct opts *o, const char *key,
                          struct key_query query);
/* Prints its lines while they arrive. With KEPT, it appends them there instead, each after its sort
 * key: see listed_names.h. */
int ls_list(const struct key_reading *r, struct buf *kept, struct fail *f) CP_MUST_CHECK;
