/* GET /v2/status: the state of the cluster as this member sees it, for `copse status` and the page.
 * survey.h gathers the facts, diagnosis.h judges them, and status.c renders both. Nothing waits. */
#pragma once

#include "api/common/call.h"

extern const struct api_route status_routes[];
