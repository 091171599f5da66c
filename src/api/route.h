/* route: handlers whose routes are in route.c. */
#pragma once

#include "api/common/admit.h"
#include "api/common/reply.h"

api_handler ui_handle;
