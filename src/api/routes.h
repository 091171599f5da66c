/* The table of routes that each feature exports. route.c searches them. */
#pragma once

#include "api/common/call.h"

extern const struct api_route accounts_routes[];
extern const struct api_route history_routes[];
extern const struct api_route keys_routes[];
extern const struct api_route members_routes[];
extern const struct api_route operations_routes[];
extern const struct api_route queue_routes[];
extern const struct api_route status_routes[];
extern const struct api_route trials_routes[];
extern const struct api_route ui_routes[];
extern const struct api_route watch_routes[];
