#pragma once

#include "data/watch/hub.h"
#include "test.h"

/* As a client continues behind S->after: past events, then those that the hub pushes. Calls S->push
 * for all of them. */
enum v2_code listen_from(struct hub *h, struct subscription *s, uint64_t *oldest);
