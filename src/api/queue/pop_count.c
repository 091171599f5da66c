/* pop_count: GET /v2/pop/QUEUE counts the jobs in each state, and lists them if it is asked to. */
#include "api/common/reply.h"
#include "api/queue/job_walk.h"
#include "api/queue/pop.h"
#include "base/num.h"
#include "base/proto/queue_names.h"
#include "data/store/node.h"

#include <inttypes.h>

static uint64_t count_failed(const struct version *v, struct span queue)
{
    SCOPED(buf) text = {0};
    const struct node *claim;
    struct job_walk w;
    uint64_t count = 0;
    (void)job_walk_begin(&w, v, queue_key_in(queue, SPAN(QUEUE_FAILED), &text));
    while (job_walk_next(&w, &claim) != NULL)
        count++;
    return count;
}

/* Notes have the order of their jobs, so one walk through them is enough. */
struct notes {
    struct read_cursor cursor;
    const struct node *next;
};

/* Call it for jobs in their order. Returns NULL if this one has no note. */
static const struct node *note_of(struct notes *notes, const struct node *job)
{
    for (; notes->next != NULL; notes->next = read_next(&notes->cursor)) {
        struct span name = node_key(notes->next);
        if (!span_starts(name, SPAN(QUEUE_NOTE_PREFIX)))
            return NULL;
        int order = span_cmp(span_from(name, strlen(QUEUE_NOTE_PREFIX)), node_key(job));
        if (order >= 0)
            return order == 0 ? notes->next : NULL;
    }
    return NULL;
}

/* A job that was written below feature level 6 has no time, and so no age. */
static void add_numbers(struct buf *b, const struct api_call *call, struct span queue)
{
    const struct version *v = view_version(call->view);
    uint64_t counts[JOB_STATES] = {0}, oldest_s = UINT64_MAX;
    const struct node *job, *claim;
    struct notes notes = {0};
    struct job_walk w;
    if (job_walk_begin(&w, v, queue))
        (void)read_children_from(&notes.cursor, w.dir, SPAN(QUEUE_NOTE_PREFIX));
    notes.next = read_next(&notes.cursor);
    while ((job = job_walk_next(&w, &claim)) != NULL) {
        counts[job_state_by(claim)]++;
        uint64_t due_s = claim == NULL ? job_read_note(job, note_of(&notes, job)).due_s : 0;
        if (due_s != 0)
            oldest_s = num_min(oldest_s, due_s);
    }
    for (size_t i = 0; i < JOB_FAILED; i++)
        buf_printf(b, "\"%s\":%" PRIu64 ",", queue_state_names[i], counts[i]);
    buf_printf(b, "\"failed\":%" PRIu64, count_failed(v, queue));
    if (oldest_s != UINT64_MAX)
        buf_printf(b, ",\"age\":%" PRIu64, num_excess(job_now_s(call), oldest_s));
}

static void add_job(struct buf *b, const struct api_call *call, struct span key)
{
    struct job job = job_at(call, key);
    enum queue_state state = job_state_by(job.claim);
    api_json_comma(b);
    buf_char(b, '{');
    api_json_text(b, "key", key);
    api_json_text(b, "state", span_of(queue_state_names[state]));
    buf_printf(b, ",\"attempts\":%" PRIu64, job.facts.attempts);
    if (state == JOB_RUNNING)
        api_json_text(b, "worker", node_value(job.claim));
    if (state == JOB_DELAYED)
        buf_printf(b, ",\"delay\":%" PRIu64, job_ttl_left_s(call, job.claim));
    if (job_reason(&job).len > 0)
        api_json_text(b, "reason", job_reason(&job));
    buf_char(b, '}');
}

/* Returns false if it has replaced `out` by a refusal. */
static bool add_jobs(struct api_reply *out, const struct api_call *call,
                     const struct pop_request *p)
{
    SCOPED(buf) key = {0};
    const struct node *job = NULL, *claim;
    struct job_walk w;
    if (job_walk_begin(&w, view_version(call->view), p->queue))
        job_walk_seek(&w, p->after);
    api_json_comma(&out->body);
    buf_lit(&out->body, "\"jobs\":[");
    for (uint64_t n = 0; (job = job_walk_next(&w, &claim)) != NULL && n < p->list_limit; n++) {
        add_job(&out->body, call, queue_key_in(p->queue, node_key(job), &key));
        if (!api_reply_fits(out, call->api->memory, 0))
            return false;
    }
    buf_printf(&out->body, "],\"more\":%s", job != NULL ? "true" : "false");
    return true;
}

void pop_count(const struct api_call *call, const struct pop_request *p, struct api_result *out)
{
    const struct version *v = view_version(call->view);
    if (api_waits(call, true, 0, out))
        return;
    struct span value = pop_value_in_the_way(v, p->queue);
    if (value.len > 0) {
        api_error(&out->reply, V2_NOT_DIR, value, version_index(v));
        return;
    }
    api_success(&out->reply, version_index(v), call->view->raft_index, call->view->raft_term);
    out->reply.only_read = true;
    buf_char(&out->reply.body, '{');
    if (p->after.len == 0) /* counting for each page would make a whole list quadratic */
        add_numbers(&out->reply.body, call, p->queue);
    if (p->list_limit == 0 || add_jobs(&out->reply, call, p))
        buf_lit(&out->reply.body, "}\n");
}
