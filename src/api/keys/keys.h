/* Keys, transactions and leases. */
#pragma once

#include "api/common/call.h"

extern const struct api_route keys_routes[];

api_handler txn_handle;
api_handler leases_handle;
