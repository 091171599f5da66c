/* POST /v2/history/KEY. The worker plans the rollback on its pinned version and describes it. The
 * engine gets an ordinary transaction, which fails if the key has changed since. */
#pragma once

#include "api/history/history_parse.h"

void history_rollback(const struct api_call *call, const struct history_request *h,
                      struct api_result *out);
