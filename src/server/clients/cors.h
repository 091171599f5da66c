/* cors: which origins' pages may read our answers, and write. Pure. */
#pragma once

#include "base/span.h"

#include <stdbool.h>

/* The value of Access-Control-Allow-Origin in an answer to ORIGIN; ptr NULL: no such headers at
 * all. ALLOWED: origins separated by commas, "*" for every one; may be NULL or empty. Gives a part
 * of ALLOWED. */
struct span cors_allow_origin(const char *allowed, struct span origin);
/* Whether that value differs from origin to origin, because ALLOWED is a list without "*". */
bool cors_depends_on_origin(const char *allowed);
/* Whether a page of ORIGIN, "" if no browser says so, is of another site than HOST ("name:port")
 * and not allowed either. The scheme does not count: TLS may end before this server. */
bool cors_is_foreign(const char *allowed, struct span origin, struct span host);
/* Whether If-Match or If-None-Match is in the value of Access-Control-Request-Headers. */
bool cors_names_condition(struct span headers);
