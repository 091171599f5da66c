/* What GET shows of trials: the list of all, and what one machine is to try. The caller was
 * identified. */
#pragma once

#include "api/common/call.h"
#include "cluster/state/trials.h"

/* GET /v2/trials */
void trial_view_list(const struct api_call *call, const struct trial_list *trials,
                     struct api_result *out);
/* GET /v2/trials/offer */
void trial_view_offer(const struct api_call *call, const struct trial_list *trials,
                      struct api_result *out);
/* Appends the words for error 607, with no more than the list shows to this caller. */
void trial_view_name(const struct api_call *call, const struct trial_record *r, struct buf *out);
