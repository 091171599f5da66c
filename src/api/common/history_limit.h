/* history_limit: a rule does not keep a transaction that exceeds its size. A recursive deletion is
 * what a rule is there to undo, so it is refused instead. This looks only at rules, which are the
 * same on all members. */
#pragma once

#include "api/common/call.h"
#include "data/store/txn.h"

/* Returns true if `out` has a refusal of the N operations, or what to wait for first. */
bool history_limit_refuses(const struct api_call *call, const struct txn_op *ops, unsigned n,
                           size_t message_bytes, struct api_result *out);
