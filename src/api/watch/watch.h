/* One watch for several keys and trees. */
#pragma once

#include "api/common/call.h"

extern const struct api_route watch_routes[];
