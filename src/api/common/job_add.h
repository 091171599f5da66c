/* job_add: adds jobs that have a delay or an id, and so have hidden keys from the start.
 *
 * A delay is a claim, and must appear together with its job. So the name of the job must be known
 * before it is written, which that of an append is not. The request therefore takes two writes. The
 * first only uses up indexes, which no other job can then have as its name. The second creates the
 * jobs under those names.
 *
 * An id is a key that is named after it, has the name of the job as its value, and expires when the
 * id is to be forgotten. Of two requests with the same id, the second fails to create that key, is
 * handled again, and then finds it. */
#pragma once

#include "api/common/job.h"

struct job_id {
    struct span text;  /* ptr NULL: the job has no id */
    uint64_t window_s; /* for how long the queue remembers it */
};

/* The append at this place of a list has a delay, an id, or both. */
struct job_addition {
    struct txn_list *list;
    unsigned at;
    uint64_t delay_s;
    struct job_id id;
    /* job_add_plan sets this if the id is known, and takes the append out of its list. It is the
     * result of job_add_find_id, and the caller must release it. */
    struct event *duplicate;
};

/* Returns what is wrong with an id and its window, or NULL. Either may be missing. */
const char *job_add_id_fault(const struct job_id *id, bool has_window);
/* Returns NULL if this member's copy of the queue does not know the id. Otherwise it returns one
 * reference to a result that names the first job. That result shows no value, because a producer
 * may lack the permission to read. */
struct event *job_add_find_id(const struct api_call *call, struct span queue, struct span id);

/* Returns true if `t` can now be proposed. Each of its appends has then become a create, and the
 * hidden keys of the jobs follow the other operations. `texts` holds the new keys.
 * Otherwise `out` has a refusal, or the first write. Its continuation must stay the request's. */
bool job_add_plan(const struct api_call *call, struct txn *t, struct job_addition *additions,
                  unsigned count, struct job_txn *texts, struct api_result *out);
/* Whether another request has been quicker with an id, so that this one must be handled again. */
bool job_add_has_lost(const struct api_write *write);
