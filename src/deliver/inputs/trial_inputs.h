/* The inputs as they would be if a trial were written. Pure. */
#pragma once

#include "deliver/inputs/inputs.h"
#include "deliver/report/trial.h"

/* Returns new inputs, which borrow nothing. Their indexes, stamps and cluster are those of `real`.
 * Returns NULL, with `e` set, if the operations do not fit: then `real` is not the state that the
 * trial was started on. */
struct inputs *trial_inputs_apply(const struct inputs *real, const struct trial_offer *offer,
                                  struct err *e) CP_MUST_CHECK;
