/* Asks all endpoints for GET /v2/status at once, then the other members unless --no-sync is given,
 * and joins their responses. */
#pragma once

#include "client/common/session.h"

#include <jansson.h>

/* Returns the status of the member that knows most. Its problems include what only other endpoints
 * report, and where they contradict it. An endpoint that does not respond is no problem by itself.
 * Returns NULL, with the reasons in `f`, if no endpoint has a status. Free `f` in either case. */
json_t *status_fetch(struct session *s, struct fail *f);
