/* Runs the background jobs of a stepped engine, which has no threads for them. */
#pragma once

#include "cluster/engine/common/background_job.h"

/* Runs the oldest job that waits. Returns false if none does. */
static inline bool job_step(struct job_runner *r)
{
    if (r->waiting == NULL)
        return false;
    job_join(r->waiting);
    return true;
}
