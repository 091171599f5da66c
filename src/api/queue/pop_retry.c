/* pop_retry: PUT /v2/pop/QUEUE makes one failed or delayed job wait now, or all failed jobs.
 *
 * All take any number of transactions. Jobs that fail after the request has begun stay, so it
 * ends although workers fail the jobs again. */
#include "api/common/reply.h"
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

static void plan_move_back(struct job_txn *t, const struct job *failed, struct span key)
{
    job_txn_require(t, failed);
    job_txn_require_missing(t, key);
    job_txn_move(t, failed, key, 0);
}

/* ---- one job ---- */

/* The job keeps its attempts and its reason, and has waited from now on. */
static void plan_end_of_delay(const struct api_call *call, struct job_txn *t, const struct job *job)
{
    struct job_note note = job->facts;
    note.due_s = job_now_s(call);
    job_txn_require(t, job);
    job_txn_release(t, job, note);
}

static void retry_one(const struct api_call *call, const struct pop_request *p,
                      struct api_result *out)
{
    if (api_waits(call, true, 0, out))
        return;
    const struct version *v = view_version(call->view);
    SCOPED(job_txn) t = {0};
    SCOPED(buf) text = {0};
    struct job job = job_at(call, p->retried);
    struct span key = queue_key_in(p->queue, path_name(job.key), &text);
    bool has_failed = !span_eq(key, job.key);
    if (job.node == NULL || node_is_dir(job.node)) {
        api_error(&out->reply, V2_KEY_NOT_FOUND, job.key, version_index(v));
    } else if (job_state_by(job.claim) == JOB_RUNNING) {
        api_error(&out->reply, V2_TEST_FAILED, SPAN("a worker has this job"), version_index(v));
    } else if (has_failed && edit_node_at(version_root(v), key) != NULL) {
        api_error(&out->reply, V2_NODE_EXIST, key, version_index(v));
    } else if (has_failed) {
        plan_move_back(&t, &job, key);
    } else if (job.claim != NULL) {
        plan_end_of_delay(call, &t, &job);
    } else {
        api_success(&out->reply, version_index(v), call->view->raft_index, call->view->raft_term);
        out->reply.only_read = true;
        out->reply.status = 204;
        out->reply.type = API_TYPE_NONE;
    }
    if (t.txn.then.n > 0)
        (void)job_txn_propose(call, &t, pop_reply_done, out);
}

/* ---- all failed jobs ---- */

struct progress {
    struct api_continuation continuation;
    uint64_t begin_index;
    uint64_t last_name;                  /* of the jobs that have been moved; 0: none yet */
    char blocked[QUEUE_NAME_DIGITS + 1]; /* the name of a job that has stayed, or empty */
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
        if (n->modified > step->begin_index)
            continue;
        if (edit_node_at(version_root(v), key) != NULL) {
            memcpy(step->blocked, node_key(n).ptr, QUEUE_NAME_DIGITS);
            continue;
        }
        bytes += n->value_len;
        if (bytes > STEP_BYTES && count > 0)
            return;
        struct job job = job_at(call, queue_key_in(failed, node_key(n), &from));
        plan_move_back(t, &job, key);
        count++;
        if (!num_u64(node_key(n), &step->last_name)) /* 20 digits can exceed 64 bits */
            step->last_name = UINT64_MAX;
    }
}

static void reply_with_numbers(const struct api_call *call, struct span queue,
                               const struct progress *step, struct api_result *out)
{
    SCOPED(buf) dir = {0}, key = {0};
    struct pop_request counting = {.queue = queue, .shows = POP_NUMBERS};
    if (step->blocked[0] != '\0')
        counting.blocked = queue_key_in(queue_key_in(queue, SPAN(QUEUE_FAILED), &dir),
                                        span_of(step->blocked), &key);
    pop_count(call, &counting, out);
}

static void retry_all(const struct api_call *call, const struct pop_request *p,
                      struct api_result *out)
{
    struct progress step = {.begin_index = version_index(view_version(call->view))};
    if (call->rq->continuation != NULL)
        step = *CP_CONTAINER_OF(call->rq->continuation, struct progress, continuation);
    else if (api_waits(call, true, 0, out))
        return;
    SCOPED(job_txn) t = {0};
    plan_step(call, p->queue, &step, &t);
    if (t.txn.then.n == 0) {
        reply_with_numbers(call, p->queue, &step, out);
        return;
    }
    struct api_write *write = job_txn_propose(call, &t, go_on, out);
    if (write != NULL)
        write->continuation = mem_dup(&step, sizeof step);
}

void pop_retry(const struct api_call *call, const struct pop_request *p, struct api_result *out)
{
    if (p->retried.len > 0)
        retry_one(call, p, out);
    else
        retry_all(call, p, out);
}
