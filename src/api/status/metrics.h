/* GET /metrics. */
#pragma once

#include "api/common/call.h"

api_handler metrics_handle;
