/* job_delay: adds jobs that no worker gets before their delay is over.
 *
 * A delay is a claim, and must appear together with its job. So the name of the job must be known
 * before it is written, which that of an append is not. The request therefore takes two writes. The
 * first only uses up indexes, which no other job can then have as its name. The second creates the
 * jobs under those names. */
#pragma once

#include "api/common/job.h"

/* The append at this place of a list has a delay. */
struct job_delay {
    struct txn_list *list;
    unsigned at;
    uint64_t delay_s;
};

/* Returns true if `t` can now be proposed. Each of its appends has then become a create, and the
 * hidden keys of the delayed jobs follow the other operations. `texts` holds the new keys.
 * Otherwise `out` has a refusal, or the first write. */
bool job_delay_plan(const struct api_call *call, struct txn *t, const struct job_delay *delays,
                    unsigned count, struct job_txn *texts, struct api_result *out);
