/* pop_take: POST /v2/pop/QUEUE.
 *
 * The member chooses a job (job_choice.h), and removes or claims it. If that job has had its last
 * attempt, the request moves it to the failed ones instead, and chooses again.
 *
 * A worker that may have lost a response gets the job that its name holds, with the same receipt.
 * Freeing that job would be wrong: a frozen member can handle the request long after the worker has
 * repeated it elsewhere, and has begun the job. */
#include "api/common/reply.h"
#include "api/queue/pop.h"
#include "api/queue/queue_memory.h"
#include "base/clock.h"
#include "base/mem.h"
#include "base/num.h"
#include "data/codec/render.h"
#include "data/codec/write_cost.h"
#include "data/store/node.h"
#include "data/store/path.h"
#include "data/store/read.h"

/* One write moves up to so many spent jobs, each of which has three conditions. */
#define SPENT_JOBS_MAX  (LIMIT_TXN_CONDITIONS / 3)
#define SPENT_BYTES_MAX (256 * (size_t)1024) /* of their values, unless the first has more */

/* ---- the continuation ---- */

/* What the engine does for the request, or has done when the request is handled again. */
enum take_phase {
    TAKE_BEGINS,   /* nothing yet */
    TAKE_RECLAIMS, /* it prolongs the claim of a lost job */
    TAKE_WAITS,    /* for a free job */
    TAKE_CLEARS,   /* it moves spent jobs out of the way */
    TAKE_TAKES,    /* it removes or claims a free job */
};

/* Each read or write of the request gets a new one. */
struct take {
    struct api_continuation continuation;
    enum take_phase phase;
    struct queue_memory *memory;
    uint64_t reserved[SPENT_JOBS_MAX]; /* the modifiedIndex of each job that it has reserved */
    unsigned n_reserved;
    struct buf queue; /* while it waits */
    struct buf key;   /* of the job that has ended the wait, or of the job in the response */

    /* For the response: */
    struct buf body; /* the job's value, or its JSON without the end */
    bool is_raw;
    uint64_t job_ttl_s;              /* 0: the job does not expire */
    uint64_t attempt;                /* 0: the job is removed, and has no receipt */
    uint64_t job_index, claim_index; /* of the receipt; 0: the write makes the claim */
};

static struct take *take_of(struct api_continuation *c)
{
    return CP_CONTAINER_OF(c, struct take, continuation);
}

static enum take_phase last_phase(const struct api_call *call)
{
    return call->rq->continuation != NULL ? take_of(call->rq->continuation)->phase : TAKE_BEGINS;
}

static void end_reservations(struct take *take, uint64_t taken_index)
{
    while (take->n_reserved > 0)
        job_choice_release(&take->memory->choices, take->reserved[--take->n_reserved], taken_index);
}

static void free_take(struct api_continuation *c)
{
    struct take *take = take_of(c);
    end_reservations(take, 0);
    buf_fini(&take->queue);
    buf_fini(&take->key);
    buf_fini(&take->body);
    mem_free(take);
}

static struct take *new_take(const struct api_call *call, enum take_phase phase)
{
    struct take *take = mem_alloc(sizeof *take);
    *take = (struct take){{free_take}, phase, .memory = call->api->queues};
    return take;
}

/* `write` is NULL if the request has been refused. */
static void hand_to_write(struct take *take, struct api_write *write)
{
    if (write != NULL)
        write->continuation = &take->continuation;
    else
        free_take(&take->continuation);
}

/* Returns true if the write has succeeded. Otherwise the reply is complete. */
static bool end_write(struct api_write *write, struct api_reply *out)
{
    const struct proposal *done = &write->proposal;
    struct take *take = take_of(write->continuation);
    end_reservations(take, done->code == V2_OK ? done->etcd_index : 0);
    if (!job_txn_has_lost(write))
        return api_write_begin_reply(write, out);
    buf_fini(&take->body); /* the request may now wait for a long time */
    api_write_go_on(write, out);
    return false;
}

/* ---- giving a job to the worker ---- */

static void add_receipt(const struct take *take, struct api_reply *out)
{
    uint64_t claim_index = take->claim_index != 0 ? take->claim_index : out->results[0]->index;
    job_receipt_spell(&(struct job_receipt){buf_as_span(&take->key), take->job_index, claim_index},
                      &out->location);
    buf_lit(&out->headers, "X-Copse-Attempt: ");
    buf_u64(&out->headers, take->attempt);
    buf_lit(&out->headers, "\r\n");
    if (take->is_raw && take->job_ttl_s > 0)
        api_add_ttl(out, (int64_t)take->job_ttl_s);
    if (take->is_raw)
        return;
    buf_lit(&out->body, ",\"attempt\":");
    buf_u64(&out->body, take->attempt);
    buf_lit(&out->body, ",\"receipt\":\"");
    buf_span(&out->body, buf_as_span(&out->location));
    buf_char(&out->body, '"');
}

static void reply_with_job(struct api_write *write, struct api_reply *out)
{
    struct take *take = take_of(write->continuation);
    if (!end_write(write, out))
        return;
    out->body = take->body;
    take->body = (struct buf){0};
    if (take->attempt > 0)
        add_receipt(take, out);
    if (take->is_raw)
        out->type = API_TYPE_VALUE;
    else
        buf_lit(&out->body, "}\n");
}

/* The result of a removal shows the job, and the response is a second copy. */
static bool claim_memory(const struct api_call *call, struct span key, struct api_result *out)
{
    const struct node *root = version_root(view_version(call->view));
    uint64_t bytes = 2 * write_cost_bytes(root, &(struct store_op){OP_GET, .path = key});
    return api_claim_for_write(call, num_min(bytes, memory_write_most(call->api->memory)), 0, out);
}

/* Proposes `t`, after which the worker gets the job. Returns NULL if `out` has a refusal. */
static struct api_write *propose_with_job(const struct api_call *call, const struct pop_request *p,
                                          const struct job *job, const struct job_txn *t,
                                          struct take *take, struct api_result *out)
{
    struct api_write *write =
        claim_memory(call, job->key, out) ? job_txn_propose(call, t, reply_with_job, out) : NULL;
    if (write == NULL)
        return NULL;
    out->needs_client = true;
    buf_span(&take->key, job->key);
    take->job_index = job->node->modified;
    take->is_raw = p->is_raw;
    take->job_ttl_s = job->ttl_s;
    if (p->is_raw) {
        buf_span(&take->body, node_value(job->node));
        return write;
    }
    render_get_open(&take->body, job->node, job->key, VALUE_EXACT, FACTS_NONE,
                    engine_render_time(call->api->engine));
    if (job_reason(job).len > 0)
        api_json_text(&take->body, "reason", job_reason(job));
    return write;
}

static struct api_write *propose_taking(const struct api_call *call, const struct pop_request *p,
                                        const struct job *job, struct take *take,
                                        struct api_result *out)
{
    SCOPED(job_txn) t = {0};
    char address[API_ADDRESS_TEXT_BYTES];
    job_txn_require(&t, job);
    if (p->ttl_s == 0) {
        job_txn_remove(&t, job);
    } else { /* the claim shows an operator who has the job */
        struct span worker =
            p->worker.len > 0 ? p->worker : span_of(api_address_text(call->rq->address, address));
        take->attempt = job->facts.attempts + 1;
        job_txn_claim(&t, job->key, worker, p->ttl_s, OP_EXIST_NO);
        job_txn_note(&t, job->key,
                     (struct job_note){take->attempt, p->limit, job->facts.due_s, worker},
                     OP_EXIST_ANY);
    }
    return propose_with_job(call, p, job, &t, take, out);
}

/* ---- spent jobs ---- */

static void go_on_to_next_job(struct api_write *write, struct api_reply *out)
{
    if (end_write(write, out))
        api_write_go_on(write, out);
}

static bool has_place_among_failed(const struct version *v, struct span job)
{
    SCOPED(buf) text = {0};
    const struct node *there;
    size_t cause_len;
    enum v2_code code =
        read_find(v, queue_key_with(job, QUEUE_FAILED_PREFIX, &text), &there, &cause_len);
    return code == V2_KEY_NOT_FOUND || (code == V2_OK && !node_is_dir(there));
}

static void plan_failure(struct job_txn *t, const struct job *job)
{
    job_txn_require(t, job);
    job_txn_fail(t, job, SPAN("the time of its last attempt has run out"));
}

/* When many workers have died, their jobs are spent together. So this reserves and moves those of
 * the free jobs after `first` too. */
static void plan_more_failures(const struct api_call *call, const struct job *first,
                               struct take *take, struct job_txn *t)
{
    const struct version *v = view_version(call->view);
    struct span queue = path_parent(first->key);
    size_t bytes = first->node->value_len;
    SCOPED(buf) key = {0};
    const struct node *n;
    struct job_walk w;
    (void)job_walk_begin(&w, v, queue);
    job_walk_seek(&w, node_key(first->node));
    for (unsigned seen = 0; seen < JOB_CHOICE_WINDOW && take->n_reserved < SPENT_JOBS_MAX &&
                            (n = job_walk_next_free(&w, &take->memory->runs)) != NULL;
         seen++) {
        struct job job = job_at(call, queue_key_in(queue, node_key(n), &key));
        if (!job_is_spent(&job) || bytes + n->value_len > SPENT_BYTES_MAX ||
            !has_place_among_failed(v, job.key) ||
            !job_choice_reserve_this(&take->memory->choices, v, n))
            continue;
        take->reserved[take->n_reserved++] = n->modified;
        bytes += n->value_len;
        plan_failure(t, &job);
    }
}

/* A job that cannot be moved, as one that is too large for that, must not block the queue. */
static struct api_write *propose_failures(const struct api_call *call, const struct job *job,
                                          struct take *take, struct api_result *out)
{
    SCOPED(job_txn) move = {0}, set_aside = {0};
    if (has_place_among_failed(view_version(call->view), job->key)) {
        plan_failure(&move, job);
        plan_more_failures(call, job, take, &move);
        struct api_write *write = job_txn_propose(call, &move, go_on_to_next_job, out);
        if (write != NULL || out->reply.lacks != LACKS_NOTHING)
            return write;
        api_reply_fini(&out->reply);
    }
    job_txn_require(&set_aside, job);
    job_txn_claim(&set_aside, job->key, SPAN(QUEUE_DELAYED), QUEUE_SET_ASIDE_S, OP_EXIST_NO);
    return job_txn_propose(call, &set_aside, go_on_to_next_job, out);
}

/* ---- waiting for a job ---- */

/* Engine thread. The reservation keeps one job from waking the next waiter too. */
static enum read_due reserve_for_waiter(struct quorum_read *r, const struct version *v,
                                        uint64_t old_index)
{
    struct take *take = take_of(r->reader);
    struct queue_memory *m = take->memory;
    struct job_walk walk;
    if (!job_walk_begin(&walk, v, r->awaited) || job_walk_next_free(&walk, &m->runs) == NULL)
        return DUE_NOT;
    const struct node *job = job_choice_reserve(&m->choices, &m->runs, v, r->awaited, old_index);
    if (job == NULL)
        return DUE_PERHAPS_SOON;
    take->reserved[take->n_reserved++] = job->modified;
    (void)queue_key_in(r->awaited, node_name(job), &take->key);
    return DUE_NOW;
}

static void await_job(const struct api_call *call, struct span queue, uint64_t timeout_s,
                      struct api_result *out)
{
    struct take *take = new_take(call, TAKE_WAITS);
    buf_span(&take->queue, queue);
    out->read = mem_zalloc(sizeof *out->read);
    out->read->has_timeout = true;
    out->read->timeout_s = (uint32_t)timeout_s;
    out->read->awaited = buf_as_span(&take->queue);
    out->read->is_due = reserve_for_waiter;
    out->read->reader = &take->continuation;
    out->outcome = API_READ;
}

/* Returns the job that has ended the wait, and hands its reservation to the caller. Returns NULL if
 * there is none, or if it is no longer free. */
static const struct node *job_of_waiter(const struct api_call *call, struct take *waiter)
{
    if (waiter->n_reserved == 0)
        return NULL;
    struct job job = job_at(call, buf_as_span(&waiter->key));
    if (job.node == NULL || job.node->modified != waiter->reserved[0] || job.claim != NULL)
        return NULL;
    waiter->n_reserved = 0;
    return job.node;
}

/* ---- a lost response ---- */

/* Returns false unless the worker holds the job. A job that was written again has no attempt, and
 * no receipt could finish it. The claim never gets shorter, because the worker may have renewed it
 * since it sent this request. */
static bool reclaim(const struct api_call *call, const struct pop_request *p, struct span key,
                    struct api_result *out)
{
    struct job job = job_at(call, key);
    if (job.claim == NULL || !span_eq(node_value(job.claim), p->worker) || job.facts.attempts == 0)
        return false;
    struct job_receipt receipt = {key, job.node->modified, job.note->created - 1};
    if (!job_receipt_has_job(&receipt, &job) || !job_receipt_has_claim(&receipt, &job))
        return false;
    SCOPED(job_txn) t = {0};
    job_txn_require(&t, &job);
    job_txn_claim(&t, key, p->worker, num_max(p->ttl_s, job_ttl_left_s(call, job.claim)),
                  OP_EXIST_YES);
    struct take *take = new_take(call, TAKE_RECLAIMS);
    take->attempt = job.facts.attempts;
    take->claim_index = receipt.claim_index;
    hand_to_write(take, propose_with_job(call, p, &job, &t, take, out));
    return true;
}

/* Returns false if the worker holds no job. */
static bool reclaim_lost_job(const struct api_call *call, const struct pop_request *p,
                             struct api_result *out)
{
    SCOPED(running_jobs) running = {0};
    SCOPED(buf) key = {0};
    uint32_t worker_hash = running_jobs_hash(p->worker);
    running_jobs_find(&running, &call->api->queues->running, view_version(call->view), p->queue);
    for (size_t i = 0; i < running.count; i++) {
        struct span name = span_make(running.items[i].name, QUEUE_NAME_DIGITS);
        if (running.items[i].worker_hash == worker_hash &&
            reclaim(call, p, queue_key_in(p->queue, name, &key), out))
            return true;
    }
    return false;
}

/* ---- the request ---- */

static void note_loss(const struct api_call *call, struct span queue)
{
    struct engine *e = call->api->engine;
    struct member_ref members[LIMIT_MEMBERS];
    unsigned count = engine_members(e, members), rank = 0;
    for (unsigned i = 0; i < count; i++) {
        rank += members[i].id < engine_member_id(e);
        blob_unref(members[i].published);
    }
    job_choice_note_loss(&call->api->queues->choices, queue, rank, count);
}

/* Takes over the reservation of the job. */
static void propose(const struct api_call *call, const struct pop_request *p,
                    const struct node *node, struct api_result *out)
{
    SCOPED(buf) key = {0};
    struct job job = job_at(call, queue_key_in(p->queue, node_name(node), &key));
    bool is_spent = p->ttl_s > 0 && job_is_spent(&job);
    struct take *take = new_take(call, is_spent ? TAKE_CLEARS : TAKE_TAKES);
    take->reserved[take->n_reserved++] = node->modified;
    hand_to_write(take, is_spent ? propose_failures(call, &job, take, out)
                                 : propose_taking(call, p, &job, take, out));
}

void pop_take(const struct api_call *call, const struct pop_request *p, struct api_result *out)
{
    const struct version *v = view_version(call->view);
    struct queue_memory *m = call->api->queues;
    uint64_t waited_s = (clock_mono_ns(&clock_system) - call->rq->begin_ns) / NS_PER_S;
    bool may_wait = waited_s < p->timeout_s;
    const struct node *job = NULL;
    switch (last_phase(call)) {
    case TAKE_BEGINS:
    case TAKE_RECLAIMS: /* which has met a change of the job */
        if (p->has_lost_job && (api_waits(call, true, 0, out) || reclaim_lost_job(call, p, out)))
            return;
        break;
    case TAKE_WAITS:
        job = job_of_waiter(call, take_of(call->rq->continuation));
        break;
    case TAKE_CLEARS:
        break;
    case TAKE_TAKES: /* another member has been quicker */
        note_loss(call, p->queue);
        break;
    }
    if (job == NULL) /* only the engine knows which jobs are old */
        job = job_choice_reserve(&m->choices, &m->runs, v, p->queue, may_wait ? 0 : UINT64_MAX);
    if (job != NULL) {
        propose(call, p, job, out);
        return;
    }
    struct span value = pop_value_in_the_way(v, p->queue);
    if (may_wait && value.len == 0)
        await_job(call, p->queue, p->timeout_s - waited_s, out);
    else if (api_waits(call, true, 0, out))
        return; /* another member may have acknowledged a job that this one does not have yet */
    else if (value.len > 0)
        api_error(&out->reply, V2_NOT_DIR, value, version_index(v));
    else
        api_error(&out->reply, V2_NO_JOB, p->queue, version_index(v));
}
