/* queue_memory: what a member remembers of its queues between requests. It only saves work, so a
 * member that has forgotten it gives the same responses. */
#pragma once

#include "api/queue/job_choice.h"
#include "api/queue/job_walk.h"
#include "api/queue/running_jobs.h"

struct queue_memory {
    struct job_choices choices;
    struct job_runs runs;
    struct running_lists running;
};

struct queue_memory *queue_memory_new(void);
/* No request may be left. NULL is fine. */
void queue_memory_free(struct queue_memory *m);
