/* pop_list: one page of the jobs of a queue, in the order of their names. */
#include "api/common/reply.h"
#include "api/queue/pop.h"
#include "api/queue/queue_memory.h"
#include "base/num.h"
#include "base/text_cut.h"
#include "data/store/node.h"

#include <inttypes.h>

/* ---- finding the jobs ---- */

struct lister {
    const struct api_call *call;
    const struct pop_request *request;
    struct span dir; /* the queue, or that of its failed jobs */
    struct job_walk walk;
    struct running_jobs running;
    size_t next_running;
    struct buf dir_text, key;
};

static void lister_fini(struct lister *l)
{
    running_jobs_fini(&l->running);
    buf_fini(&l->dir_text);
    buf_fini(&l->key);
}

static bool asks_for(const struct pop_request *p, enum queue_state state)
{
    return p->shows == POP_JOBS_IN_STATE && p->state == state;
}

static void begin(struct lister *l)
{
    const struct pop_request *p = l->request;
    const struct version *v = view_version(l->call->view);
    l->dir = asks_for(p, JOB_FAILED) ? queue_key_in(p->queue, SPAN(QUEUE_FAILED), &l->dir_text)
                                     : p->queue;
    if (asks_for(p, JOB_RUNNING))
        running_jobs_find(&l->running, &l->call->api->queues->running, v, l->dir);
    else if (job_walk_begin(&l->walk, v, l->dir))
        job_walk_seek(&l->walk, p->after);
}

static bool next_running(struct lister *l, struct job *out)
{
    while (l->next_running < l->running.count) {
        struct span name = span_make(l->running.items[l->next_running++].name, QUEUE_NAME_DIGITS);
        if (span_cmp(name, l->request->after) <= 0)
            continue;
        *out = job_at(l->call, queue_key_in(l->dir, name, &l->key));
        if (out->node != NULL && !node_is_dir(out->node) && job_state_by(out->claim) == JOB_RUNNING)
            return true;
    }
    return false;
}

static const struct node *next_delayed(struct job_walk *w)
{
    const struct node *job, *claim;
    do
        job = job_walk_next_claimed(w, &claim);
    while (job != NULL && job_state_by(claim) != JOB_DELAYED);
    return job;
}

/* Returns false after the last job. `out` lasts until the next call. */
static bool next_job(struct lister *l, struct job *out)
{
    const struct node *n, *claim;
    if (asks_for(l->request, JOB_RUNNING))
        return next_running(l, out);
    if (asks_for(l->request, JOB_WAITING))
        n = job_walk_next_free(&l->walk, &l->call->api->queues->runs);
    else if (asks_for(l->request, JOB_DELAYED))
        n = next_delayed(&l->walk);
    else
        n = job_walk_next(&l->walk, &claim);
    if (n != NULL)
        *out = job_at(l->call, queue_key_in(l->dir, node_key(n), &l->key));
    return n != NULL;
}

/* ---- showing them ---- */

/* Since 1970, or 0 if that is not known. A renewal writes the claim, but not the note. */
static uint64_t state_begin_s(const struct job *job, enum queue_state state)
{
    if (state == JOB_WAITING)
        return job->facts.due_s;
    if (state == JOB_FAILED)
        return job->node->written_s;
    return state == JOB_RUNNING && job->facts.attempts > 0 ? job->note->written_s
                                                           : job->claim->written_s;
}

/* What only a list of one state has. */
static void add_details(struct buf *b, const struct api_call *call, const struct job *job,
                        enum queue_state state)
{
    struct span value = node_value(job->node);
    uint64_t begin_s = state_begin_s(job, state);
    if (job_state_by(job->claim) != JOB_RUNNING && job->facts.worker.len > 0)
        api_json_text(b, "worker", job->facts.worker);
    if (begin_s != 0)
        buf_printf(b, ",\"age\":%" PRIu64, num_excess(job_now_s(call), begin_s));
    if (job->ttl_s > 0)
        buf_printf(b, ",\"ttl\":%" PRIu64, job->ttl_s);
    buf_printf(b, ",\"modifiedIndex\":%" PRIu64 ",\"size\":%zu", job->node->modified, value.len);
    api_json_text(b, "preview", text_cut(value, QUEUE_PREVIEW_BYTES));
}

static void add_job(struct buf *b, const struct api_call *call, const struct pop_request *p,
                    const struct job *job)
{
    enum queue_state own_state = job_state_by(job->claim);
    enum queue_state state = asks_for(p, JOB_FAILED) ? JOB_FAILED : own_state;
    api_json_comma(b);
    buf_char(b, '{');
    api_json_text(b, "key", job->key);
    api_json_text(b, "state", span_of(queue_state_names[state]));
    buf_printf(b, ",\"attempts\":%" PRIu64, job->facts.attempts);
    if (own_state == JOB_RUNNING)
        api_json_text(b, "worker", node_value(job->claim));
    if (own_state == JOB_DELAYED)
        buf_printf(b, ",\"delay\":%" PRIu64, job_ttl_left_s(call, job->claim));
    if (job_reason(job).len > 0)
        api_json_text(b, "reason", job_reason(job));
    if (p->shows == POP_JOBS_IN_STATE)
        add_details(b, call, job, state);
    buf_char(b, '}');
}

bool pop_list(const struct api_call *call, const struct pop_request *p, struct api_reply *out)
{
    SCOPED(lister) l = {.call = call, .request = p};
    struct job job;
    bool has_more;
    begin(&l);
    api_json_comma(&out->body);
    buf_lit(&out->body, "\"jobs\":[");
    for (uint64_t n = 0; (has_more = next_job(&l, &job)) && n < p->list_limit; n++) {
        add_job(&out->body, call, p, &job);
        if (!api_reply_fits(out, call->api->memory, 0))
            return false;
    }
    buf_printf(&out->body, "],\"more\":%s", has_more ? "true" : "false");
    return true;
}
