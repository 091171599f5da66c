/* The page at /ui/. */
#pragma once

#include "api/common/call.h"

extern const struct api_route ui_routes[];
