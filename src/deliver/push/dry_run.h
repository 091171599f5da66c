/* push --dry-run: shows the changes of a plan. */
#pragma once

#include "deliver/push/plan.h"

enum dry_run_values {
    DRY_RUN_KEYS,  /* no values, which may be secret */
    DRY_RUN_SHORT, /* one line for each key */
    DRY_RUN_DIFFS, /* texts of several lines also get the lines that differ */
};

void dry_run_print(const struct push_plan *plan, enum dry_run_values values);
/* Returns an array with an object for each change, such as
 * {"action":"update","key":"/web/port","value":"81","prevValue":"80"}. */
json_t *dry_run_json(const struct push_plan *plan, enum dry_run_values values);
