/* pairs: the parameters of a query or a form. Those of /v2/keys are written only by key_query.c and
 * key_write.c. */
#pragma once

#include "base/buf.h"

/* These append `name=value`. */
void pair_text(struct buf *pairs, const char *name, struct span value);
void pair_bool(struct buf *pairs, const char *name, bool value);
void pair_number(struct buf *pairs, const char *name, uint64_t value);
/* Appends `name=true` if `is_set`, and otherwise nothing. */
void pair_flag(struct buf *pairs, const char *name, bool is_set);
/* Appends `name=`, for a value that the caller encodes. */
void pair_begin(struct buf *pairs, const char *name);
