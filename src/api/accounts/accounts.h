/* Users, roles, and the switch that turns them on. */
#pragma once

#include "api/common/call.h"

extern const struct api_route accounts_routes[];
