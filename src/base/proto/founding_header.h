/* The header in which clients and servers name the founding id of a store. An index means something
 * only together with that id, because a wiped server keeps its cluster id and counts anew. */
#pragma once

#include "base/span.h"

#include <inttypes.h>

#define FOUNDING_HEADER "X-Copse-Founding-Id"
/* A printf format for the whole line, without its end. */
#define FOUNDING_HEADER_LINE FOUNDING_HEADER ": %016" PRIx64
/* The cause of error 101 for a request whose header names another store. Clients compare it. */
#define FOUNDING_REFUSAL                                                                           \
    "this lock, lease or job belongs to a store that has been wiped or restored since"

/* Returns the id in the value of that header. 0 stands for none, and for a malformed one. */
uint64_t founding_header_parse(struct span value);
