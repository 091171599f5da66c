/* pop_receipt: PUT and DELETE of the receipt of a job. */
#include "api/common/fence.h"
#include "api/common/founding.h"
#include "api/common/reply.h"
#include "api/queue/pop.h"
#include "base/num.h"
#include "base/proto/queue_names.h"
#include "data/store/edit.h"
#include "data/store/node.h"
#include "data/store/read.h"

void pop_reply_done(struct api_write *write, struct api_reply *out)
{
    if (job_txn_has_lost(write)) {
        api_write_go_on(write, out);
    } else if (api_write_begin_reply(write, out)) {
        out->status = 204;
        out->type = API_TYPE_NONE;
    }
}

static void reply_that_job_is_gone(struct api_write *write, struct api_reply *out)
{
    if (write->proposal.code == V2_OK)
        job_receipt_tell_gone(out, write->proposal.etcd_index);
    else
        pop_reply_done(write, out);
}

/* A refresh keeps the worker's name, and is no change for watchers, ETags or the key history. */
static void renew(const struct api_call *call, const struct pop_request *p, const struct job *job,
                  struct api_result *out)
{
    SCOPED(buf) key = {0};
    struct command c = {.kind = COMMAND_STORE,
                        .op = {OP_PUT, OP_EXIST_YES, OP_REFRESH | OP_HAS_TTL, .ttl_s = p->ttl_s,
                               .prev_index = job->claim->modified,
                               .path = queue_key_with(job->key, QUEUE_CLAIM_PREFIX, &key)}};
    out->may_repeat = api_propose(call, &c, pop_reply_done, out) != NULL;
}

static void plan_renewal(const struct pop_request *p, const struct job *job, struct job_txn *t)
{
    if (job->claim != NULL) {
        job_txn_claim(t, job->key, node_value(job->claim), p->ttl_s, OP_EXIST_YES);
        return;
    }
    job_txn_claim(t, job->key, job->facts.worker, p->ttl_s, OP_EXIST_NO);
    job_txn_note(t, job->key, job->facts, OP_EXIST_YES);
}

/* This attempt does not count, so workers would take the job again and again. It therefore goes
 * behind all jobs that were in the queue when it was taken. It gets the index of its claim as its
 * name, which no in-order key can have or get. But it keeps its place if the worker asks for that,
 * if a copy would lose its lease, or if somebody has chosen that name. */
static void plan_return(const struct api_call *call, const struct pop_request *p,
                        const struct job *job, struct job_txn *t)
{
    SCOPED(buf) text = {0};
    struct span key = queue_key_at(p->queue, p->receipt.claim_index, &text);
    struct job_note note = job->facts;
    note.attempts -= note.attempts > 0 && job_receipt_has_note(&p->receipt, job);
    if (p->verdict == POP_RELEASE || node_is_tied(job->node) ||
        edit_node_at(version_root(view_version(call->view)), key) != NULL) {
        job_txn_release(t, job, note);
        return;
    }
    job_txn_require_missing(t, key);
    job_txn_move(t, job, key, job->ttl_s);
    job_txn_reason(t, key, job_reason(job));
    job_txn_note(t, key, note, OP_EXIST_ANY);
}

/* The new claim and the new note end the receipt. */
static void plan_delay(const struct api_call *call, const struct pop_request *p,
                       const struct job *job, struct job_txn *t)
{
    struct job_note note = job->facts;
    note.due_s = job_now_s(call) + p->ttl_s;
    if (p->ttl_s > 0)
        job_txn_claim(t, job->key, SPAN(QUEUE_DELAYED),
                      job->ttl_s > 0 ? num_min(p->ttl_s, job->ttl_s + 1) : p->ttl_s, OP_EXIST_ANY);
    else
        job_txn_delete(t, job, QUEUE_CLAIM_PREFIX, job->claim);
    job_txn_note(t, job->key, note, OP_EXIST_ANY);
    if (p->reason.len > 0)
        job_txn_reason(t, job->key, p->reason);
    else /* it would be that of an earlier attempt */
        job_txn_delete(t, job, QUEUE_REASON_PREFIX, job->reason);
}

static void plan_verdict(const struct api_call *call, const struct pop_request *p,
                         const struct job *job, struct job_txn *t)
{
    if (p->verdict == POP_FINISH)
        job_txn_remove(t, job);
    else if (p->verdict == POP_KEEP)
        plan_renewal(p, job, t);
    else if (p->verdict == POP_GIVE_BACK || p->verdict == POP_RELEASE)
        plan_return(call, p, job, t);
    else if (p->verdict == POP_DELAY && !job_is_spent(job))
        plan_delay(call, p, job, t);
    else if (p->verdict == POP_DELAY && p->reason.len == 0)
        job_txn_fail(t, job, SPAN("its last attempt has failed"));
    else
        job_txn_fail(t, job, p->reason);
}

void pop_settle(const struct api_call *call, const struct pop_request *p, struct api_result *out)
{
    const struct version *v = view_version(call->view);
    struct job job = job_at(call, p->receipt.key);
    SCOPED(job_txn) t = {0};
    SCOPED(buf) cause = {0};
    if (api_refuse_other_founding(call, out) || !api_fence_add(call, p->fence, &t.txn, out))
        return;
    bool has_locks = txn_conditions_hold(&t.txn, v, &cause);
    bool is_claimed = job_receipt_has_claim(&p->receipt, &job);
    bool is_same = job_receipt_has_job(&p->receipt, &job);
    /* Another member may have given the receipt. */
    if (!(has_locks && is_claimed && is_same) && api_waits(call, true, 0, out))
        return;
    if (!has_locks) {
        api_error(&out->reply, V2_TEST_FAILED, buf_as_span(&cause), version_index(v));
        return;
    }
    if (job_receipt_refuse(&p->receipt, &job, p->verdict == POP_KEEP, v, &out->reply))
        return;
    /* A job that was written again stays claimed, or it would run twice at the same time. */
    bool is_kept = p->verdict == POP_KEEP && job.node != NULL;
    if (is_kept && is_claimed && p->fence.len == 0) {
        renew(call, p, &job, out);
        return;
    }
    job_txn_require(&t, &job);
    if (is_same || is_kept) {
        plan_verdict(call, p, &job, &t);
    } else { /* the claim would hide the new job */
        job_txn_delete(&t, &job, QUEUE_CLAIM_PREFIX, job.claim);
        job_txn_delete(&t, &job, QUEUE_NOTE_PREFIX, job.note);
    }
    (void)job_txn_propose(call, &t, is_same || is_kept ? pop_reply_done : reply_that_job_is_gone,
                          out);
}
