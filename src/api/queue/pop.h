/* What the files of /v2/pop share. The caller has been admitted to the queue. */
#pragma once

#include "api/common/job_receipt.h"

struct pop_request {
    struct span queue; /* its key */
    uint64_t ttl_s;    /* of the claim, or of the delay; 0: none */

    /* To take a job: */
    uint64_t timeout_s;
    uint64_t limit;     /* of its attempts; 0: none */
    struct span worker; /* its name; may be empty */
    bool is_raw;
    bool has_lost_job; /* the response to this worker's last take may have been lost */

    /* With a receipt: */
    enum { POP_FINISH, POP_KEEP, POP_GIVE_BACK, POP_RELEASE, POP_DELAY, POP_FAIL } verdict;
    struct job_receipt receipt;
    struct span reason, fence;

    /* To count or list jobs: */
    enum { POP_NUMBERS, POP_METRICS, POP_ALL_JOBS, POP_JOBS_IN_STATE } shows;
    enum queue_state state;
    uint64_t list_limit;
    struct span after; /* the name before the first; may be empty */

    struct span retried; /* the key of the one job that is to wait now; empty: all failed jobs */
    struct span blocked; /* for the numbers after a retry: a failed job whose name is taken */
};

/* Each has a file of its own. pop_settle is in pop_receipt.c. */
void pop_take(const struct api_call *call, const struct pop_request *p, struct api_result *out);
void pop_settle(const struct api_call *call, const struct pop_request *p, struct api_result *out);
void pop_count(const struct api_call *call, const struct pop_request *p, struct api_result *out);
void pop_retry(const struct api_call *call, const struct pop_request *p, struct api_result *out);

/* pop_list.c: adds the members "jobs" and "more". Returns false if it has replaced `out` by a
 * refusal. */
bool pop_list(const struct api_call *call, const struct pop_request *p, struct api_reply *out);

/* The reply to a write that changes a job: HTTP 204, unless the request is handled again. */
api_write_replier pop_reply_done;
/* The key of a value that is at `queue` or above it. Empty if there is none. */
struct span pop_value_in_the_way(const struct version *v, struct span queue);
