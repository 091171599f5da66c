/* pop_retry: PUT /v2/pop/QUEUE with retry=true moves the failed jobs back.
 *
 * That takes any number of transactions. Jobs that fail after the request has begun stay, so it
 * ends although workers fail the jobs again. */
#include "api/queue/pop.h"
#include "api/queue/queue_memory.h"
#include "base/mem.h"
#include "base/num.h"
#include "base/proto/queue_names.h"
#include "data/store/edit.h"
#include "data/store/node.h"
#include "data/store/path.h"

#define STEP_JOBS  (LIMIT_TXN_CONDITIONS / 4) /* each has four conditions */
#define STEP_BYTES MIB                        /* of their values, unless one job has more */

struct progress {
    struct api_continuation continuation;
    uint64_t begin_index;
    uint64_t last_name; /* of the jobs that have been moved; 0: none yet */
};

/* After a lost race, the request keeps the progress that it had. */
static void go_on(struct api_write *write, struct api_reply *out)
{
    if (job_txn_has_lost(write))
        out->goes_on = true;
    else if (api_write_begin_reply(write, out))
        api_write_go_on(write, out);
}

/* Plans the next moves, and advances `step`. A job stays if a worker has it, or if its name is
 * taken in the queue. */
static void plan_step(const struct api_call *call, struct span queue, struct progress *step,
                      struct job_txn *t)
{
    const struct version *v = view_version(call->view);
    SCOPED(buf) dir = {0}, from = {0}, to = {0};
    struct span failed = queue_key_in(queue, SPAN(QUEUE_FAILED), &dir);
    const struct node *n;
    struct job_walk w;
    size_t count = 0, bytes = 0;
    if (job_walk_begin(&w, v, failed) && step->last_name > 0)
        job_walk_seek(&w, path_name(queue_key_at(failed, step->last_name, &from)));
    while (count < STEP_JOBS && (n = job_walk_next_free(&w, &call->api->queues->runs)) != NULL) {
        struct span key = queue_key_in(queue, node_key(n), &to);
        if (n->modified > step->begin_index || edit_node_at(version_root(v), key) != NULL)
            continue;
        bytes += n->value_len;
        if (bytes > STEP_BYTES && count > 0)
            return;
        struct job job = job_at(call, queue_key_in(failed, node_key(n), &from));
        job_txn_require(t, &job);
        job_txn_require_missing(t, key);
        job_txn_move(t, &job, key, 0);
        count++;
        if (!num_u64(node_key(n), &step->last_name)) /* 20 digits can exceed 64 bits */
            step->last_name = UINT64_MAX;
    }
}

void pop_retry(const struct api_call *call, const struct pop_request *p, struct api_result *out)
{
    struct progress step = {.begin_index = version_index(view_version(call->view))};
    if (call->rq->continuation != NULL)
        step = *CP_CONTAINER_OF(call->rq->continuation, struct progress, continuation);
    else if (api_waits(call, true, 0, out))
        return;
    SCOPED(job_txn) t = {0};
    plan_step(call, p->queue, &step, &t);
    if (t.txn.then.n == 0) {
        pop_count(call, p, out);
        return;
    }
    struct api_write *write = job_txn_propose(call, &t, go_on, out);
    if (write != NULL)
        write->continuation = mem_dup(&step, sizeof step);
}
