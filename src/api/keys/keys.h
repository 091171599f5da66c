/* Keys, transactions, leases and trials. */
#pragma once

#include "api/common/call.h"
#include "data/store/txn.h"

extern const struct api_route keys_routes[];
extern const struct api_route trials_routes[];

/* Admits the caller to all that the transaction reads and writes, as api_admit does. */
bool txn_admit(const struct api_call *call, const struct txn *t, struct api_result *out);

api_handler txn_handle;
api_handler leases_handle;
