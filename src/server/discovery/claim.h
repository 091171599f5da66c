/* claim: DATA-DIR/discovery: under which token and id this member has registered, or is about to.
 * Without it, an entry of its own id is that of another machine, or of a member whose data is lost.
 */
#pragma once

#include "base/err.h"
#include "base/span.h"

#include <stdbool.h>

bool claim_is(const char *data_dir, struct span token, struct span id);
/* Durable on 0. Makes DATA_DIR where it is missing. */
int claim_make(const char *data_dir, struct span token, struct span id,
               struct err *e) CP_MUST_CHECK;
/* None is fine. */
int claim_drop(const char *data_dir, struct err *e) CP_MUST_CHECK;
