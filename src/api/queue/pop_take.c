/* pop_take: POST /v2/pop/QUEUE.
 *
 * The member chooses a job (job_choice.h), and removes or claims it. If that job has had its last
 * attempt, the request moves it to the failed ones instead, and chooses again. */
#include "api/common/reply.h"
#include "api/queue/job_choice.h"
#include "api/queue/job_walk.h"
#include "api/queue/pop.h"
#include "base/clock.h"
#include "base/mem.h"
#include "base/num.h"
#include "base/proto/queue_names.h"
#include "base/proto/url.h"
#include "data/codec/render.h"
#include "data/codec/write_cost.h"
#include "data/store/node.h"
#include "data/store/path.h"
#include "data/store/read.h"

#include <inttypes.h>

#define IS_RAW (UINT64_C(1) << 63) /* in api_write.variant, beside the job's modifiedIndex */

/* ---- the transaction ---- */

static void end_reservation(const struct api_write *write)
{
    const struct proposal *done = &write->proposal;
    job_choice_release(write->variant & ~IS_RAW, done->code == V2_OK ? done->etcd_index : 0);
}

static void go_on(struct api_write *write, struct api_reply *out)
{
    if (!job_txn_has_lost(write, out))
        api_write_go_on(write, out);
}

static void go_on_to_next_job(struct api_write *write, struct api_reply *out)
{
    end_reservation(write);
    go_on(write, out);
}

static void add_receipt(const struct api_write *write, struct api_reply *out)
{
    struct span claim = event_path(out->results[0]);
    buf_printf(&out->headers, "X-Copse-Attempt: %" PRIu64 "\r\n", write->number);
    buf_lit(&out->location, "/v2/pop");
    url_escape_key(&out->location, path_parent(claim));
    buf_char(&out->location, '/');
    buf_span(&out->location, span_from(claim, claim.len - QUEUE_NAME_DIGITS));
    buf_printf(&out->location, "?prevIndex=%" PRIu64 "&createdIndex=%" PRIu64,
               write->variant & ~IS_RAW, out->results[0]->index);
    if (out->type != API_TYPE_VALUE)
        buf_printf(&out->body, ",\"attempt\":%" PRIu64 ",\"receipt\":\"%s\"", write->number,
                   buf_cstr(&out->location));
}

/* The text of the write is the job's value, or its JSON without the end. The number of the write is
 * that of the attempt, or 0 for a removal. */
static void reply_with_job(struct api_write *write, struct api_reply *out)
{
    end_reservation(write);
    if (job_txn_has_lost(write, out) || !api_write_begin_reply(write, out))
        return;
    out->body = write->text;
    write->text = (struct buf){0};
    if ((write->variant & IS_RAW) != 0)
        out->type = API_TYPE_VALUE;
    if (write->number > 0)
        add_receipt(write, out);
    if (out->type != API_TYPE_VALUE)
        buf_lit(&out->body, "}\n");
}

/* The result of a removal shows the job, and the response is a second copy. */
static bool claim_memory(const struct api_call *call, struct span key, struct api_result *out)
{
    const struct node *root = version_root(view_version(call->view));
    uint64_t bytes = 2 * write_cost_bytes(root, &(struct store_op){OP_GET, .path = key});
    return api_claim_for_write(call, num_min(bytes, memory_write_most(call->api->memory)), 0, out);
}

static void render_job(const struct api_call *call, const struct job *job, struct buf *out)
{
    render_get_open(out, job->node, job->key, VALUE_EXACT, FACTS_NONE,
                    engine_render_time(call->api->engine));
    if (job_reason(job).len > 0)
        api_json_text(out, "reason", job_reason(job));
}

static struct api_write *propose_taking(const struct api_call *call, const struct pop_request *p,
                                        const struct job *job, struct api_result *out)
{
    SCOPED(job_txn) t = {0};
    char address[API_ADDRESS_TEXT_BYTES];
    uint64_t attempt = p->ttl_s > 0 ? job->facts.attempts + 1 : 0;
    job_txn_require(&t, job);
    if (attempt == 0) {
        job_txn_remove(&t, job);
    } else { /* the claim shows an operator who has the job */
        struct span worker =
            p->worker.len > 0 ? p->worker : span_of(api_address_text(call->rq->address, address));
        job_txn_claim(&t, job->key, worker, p->ttl_s, OP_EXIST_NO);
        job_txn_note(&t, job->key, (struct job_note){attempt, p->limit, job->facts.due_s, worker},
                     OP_EXIST_ANY);
    }
    struct api_write *write =
        claim_memory(call, job->key, out) ? job_txn_propose(call, &t, reply_with_job, out) : NULL;
    if (write == NULL)
        return NULL;
    out->needs_client = true;
    write->number = attempt;
    if (p->is_raw)
        buf_span(&write->text, node_value(job->node));
    else
        render_job(call, job, &write->text);
    return write;
}

/* A job that cannot be moved, as one that is too large for that, must not block the queue. */
static struct api_write *propose_failure(const struct api_call *call, const struct job *job,
                                         struct api_result *out)
{
    SCOPED(job_txn) move = {0}, set_aside = {0};
    SCOPED(buf) text = {0};
    const struct node *there;
    size_t cause_len;
    enum v2_code code =
        read_find(view_version(call->view), queue_key_with(job->key, QUEUE_FAILED_PREFIX, &text),
                  &there, &cause_len);
    if (code == V2_KEY_NOT_FOUND || (code == V2_OK && !node_is_dir(there))) {
        job_txn_require(&move, job);
        job_txn_fail(&move, job, SPAN("the time of its last attempt has run out"));
        struct api_write *write = job_txn_propose(call, &move, go_on_to_next_job, out);
        if (write != NULL || out->reply.lacks != LACKS_NOTHING)
            return write;
        api_reply_fini(&out->reply);
    }
    job_txn_require(&set_aside, job);
    job_txn_claim(&set_aside, job->key, SPAN(QUEUE_DELAYED), QUEUE_SET_ASIDE_S, OP_EXIST_NO);
    return job_txn_propose(call, &set_aside, go_on_to_next_job, out);
}

/* Takes over the reservation of the job. */
static void propose(const struct api_call *call, const struct pop_request *p,
                    const struct node *node, struct api_result *out)
{
    SCOPED(buf) key = {0};
    struct job job = job_at(call, queue_key_in(p->queue, node_name(node), &key));
    struct api_write *write = p->ttl_s > 0 && job_is_spent(&job)
                                  ? propose_failure(call, &job, out)
                                  : propose_taking(call, p, &job, out);
    if (write != NULL)
        write->variant = node->modified | (p->is_raw ? IS_RAW : 0);
    else
        job_choice_release(node->modified, 0);
}

/* ---- waiting for a job ---- */

struct waiter {
    struct api_taken taken;
    struct buf queue;
    struct buf job;     /* the key of the job that the engine has reserved for it */
    uint64_t job_index; /* 0: it holds no reservation */
};

static void free_waiter(struct api_taken *t)
{
    struct waiter *w = CP_CONTAINER_OF(t, struct waiter, taken);
    if (w->job_index != 0)
        job_choice_release(w->job_index, 0);
    buf_fini(&w->queue);
    buf_fini(&w->job);
    mem_free(w);
}

/* Engine thread. The reservation keeps one job from waking the next waiter too. */
static enum read_due reserve_for_waiter(struct quorum_read *r, const struct version *v,
                                        uint64_t old_index)
{
    struct waiter *w = CP_CONTAINER_OF(r->reader, struct waiter, taken);
    struct job_walk walk;
    if (!job_walk_begin(&walk, v, r->awaited) || job_walk_next_free(&walk) == NULL)
        return DUE_NOT;
    const struct node *job = job_choice_reserve(v, r->awaited, old_index);
    if (job == NULL)
        return DUE_PERHAPS_SOON;
    w->job_index = job->modified;
    (void)queue_key_in(r->awaited, node_name(job), &w->job);
    return DUE_NOW;
}

static void await_job(struct span queue, uint64_t timeout_s, struct api_result *out)
{
    struct waiter *w = mem_zalloc(sizeof *w);
    w->taken.free = free_waiter;
    buf_span(&w->queue, queue);
    out->read = mem_zalloc(sizeof *out->read);
    out->read->has_timeout = true;
    out->read->timeout_s = (uint32_t)timeout_s;
    out->read->awaited = buf_as_span(&w->queue);
    out->read->is_due = reserve_for_waiter;
    out->read->reader = &w->taken;
    out->outcome = API_READ;
}

/* Returns the job that has ended the wait, and hands its reservation to the caller. Returns NULL if
 * there is none, or if it is no longer free. */
static const struct node *job_of_waiter(const struct api_call *call)
{
    if (call->rq->taken == NULL)
        return NULL;
    struct waiter *w = CP_CONTAINER_OF(call->rq->taken, struct waiter, taken);
    if (w->job_index == 0)
        return NULL;
    struct job job = job_at(call, buf_as_span(&w->job));
    if (job.node == NULL || job.node->modified != w->job_index || job.claim != NULL)
        return NULL;
    w->job_index = 0;
    return job.node;
}

/* ---- the request ---- */

/* Frees the job whose response has not reached this worker, and takes that attempt back. Returns
 * false if there is none. It passes all jobs, but is rare. */
static bool release_lost_job(const struct api_call *call, const struct pop_request *p,
                             struct api_result *out)
{
    const struct node *node, *claim;
    struct job_walk w;
    (void)job_walk_begin(&w, view_version(call->view), p->queue);
    do
        node = job_walk_next(&w, &claim);
    while (node != NULL && (claim == NULL || !span_eq(node_value(claim), p->worker)));
    if (node == NULL)
        return false;
    SCOPED(buf) key = {0};
    SCOPED(job_txn) t = {0};
    struct job job = job_at(call, queue_key_in(p->queue, node_name(node), &key));
    struct job_note note = job.facts;
    note.attempts = num_excess(note.attempts, 1);
    job_txn_require(&t, &job);
    job_txn_release(&t, &job, note);
    (void)job_txn_propose(call, &t, go_on, out);
    return true;
}

static void note_loss(struct engine *e, struct span queue)
{
    struct member_ref members[LIMIT_MEMBERS];
    unsigned count = engine_members(e, members), rank = 0;
    for (unsigned i = 0; i < count; i++) {
        rank += members[i].id < engine_member_id(e);
        blob_unref(members[i].published);
    }
    job_choice_note_loss(queue, rank, count);
}

void pop_take(const struct api_call *call, const struct pop_request *p, struct api_result *out)
{
    const struct version *v = view_version(call->view);
    uint64_t waited_s = (clock_mono_ns(&clock_system) - call->rq->begin_ns) / NS_PER_S;
    bool may_wait = waited_s < p->timeout_s;
    if (p->has_lost_job && call->rq->step.index == 0 && call->rq->taken == NULL &&
        (api_waits(call, true, 0, out) || release_lost_job(call, p, out)))
        return;
    if (call->rq->has_lost)
        note_loss(call->api->engine, p->queue);
    const struct node *job = job_of_waiter(call);
    if (job == NULL) /* only the engine knows which jobs are old */
        job = job_choice_reserve(v, p->queue, may_wait ? 0 : UINT64_MAX);
    if (job != NULL) {
        propose(call, p, job, out);
        return;
    }
    struct span value = pop_value_in_the_way(v, p->queue);
    if (may_wait && value.len == 0)
        await_job(p->queue, p->timeout_s - waited_s, out);
    else if (api_waits(call, true, 0, out))
        return; /* another member may have acknowledged a job that this one does not have yet */
    else if (value.len > 0)
        api_error(&out->reply, V2_NOT_DIR, value, version_index(v));
    else
        api_error(&out->reply, V2_NO_JOB, p->queue, version_index(v));
}
