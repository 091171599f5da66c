/* /v2/history/KEY. GET lists changes, PUT and DELETE change the rule, and POST rolls back.
 * history_parse.h reads the request, history.c admits and answers it, and history_rollback.h turns
 * a rollback into a transaction. Earlier states are read with /v2/keys?at=. */
#pragma once

#include "api/common/call.h"

extern const struct api_route history_routes[];
