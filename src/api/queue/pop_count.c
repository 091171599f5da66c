/* pop_count: GET /v2/pop/QUEUE counts the jobs in each state, and lists them if it is asked to. */
#include "api/common/reply.h"
#include "api/queue/job_walk.h"
#include "api/queue/pop.h"
#include "base/metric.h"
#include "base/num.h"
#include "base/proto/url.h"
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

struct numbers {
    uint64_t in_state[JOB_STATES], age_s;
    bool has_age;
};

/* A job that was written below feature level 6 has no time, and so no age. */
static struct numbers count_jobs(const struct api_call *call, struct span queue)
{
    const struct version *v = view_version(call->view);
    struct numbers n = {.in_state[JOB_FAILED] = count_failed(v, queue)};
    uint64_t oldest_s = UINT64_MAX;
    const struct node *job, *claim;
    struct notes notes = {0};
    struct job_walk w;
    if (job_walk_begin(&w, v, queue))
        (void)read_children_from(&notes.cursor, w.dir, SPAN(QUEUE_NOTE_PREFIX));
    notes.next = read_next(&notes.cursor);
    while ((job = job_walk_next(&w, &claim)) != NULL) {
        n.in_state[job_state_by(claim)]++;
        uint64_t due_s = claim == NULL ? job_read_note(job, note_of(&notes, job)).due_s : 0;
        if (due_s != 0)
            oldest_s = num_min(oldest_s, due_s);
    }
    n.has_age = oldest_s != UINT64_MAX;
    n.age_s = num_excess(job_now_s(call), oldest_s);
    return n;
}

static void add_numbers(struct buf *b, struct numbers n)
{
    for (size_t i = 0; i < JOB_STATES; i++) {
        api_json_comma(b);
        buf_printf(b, "\"%s\":%" PRIu64, queue_state_names[i], n.in_state[i]);
    }
    if (n.has_age)
        buf_printf(b, ",\"age\":%" PRIu64, n.age_s);
}

/* A label must be UTF-8 and a key need not be, so the queue is spelt as in a URL. */
static void add_metrics(struct buf *b, struct span queue, struct numbers n)
{
    SCOPED(buf) labels = {0};
    buf_lit(&labels, "queue=\"");
    url_escape_key(&labels, queue);
    buf_char(&labels, '"');
    metric_head(b, "copse_queue_age_seconds", "gauge",
                "How long the oldest waiting job of the queue has waited; 0 if no job waits.");
    metric_u64(b, "copse_queue_age_seconds", buf_cstr(&labels), n.age_s);
    metric_head(b, "copse_queue_jobs", "gauge", "The jobs of the queue in each state.");
    for (size_t i = 0, len = labels.len; i < JOB_STATES; i++, labels.len = len) {
        buf_printf(&labels, ",state=\"%s\"", queue_state_names[i]);
        metric_u64(b, "copse_queue_jobs", buf_cstr(&labels), n.in_state[i]);
    }
}

void pop_count(const struct api_call *call, const struct pop_request *p, struct api_result *out)
{
    const struct version *v = view_version(call->view);
    struct buf *b = &out->reply.body;
    if (api_waits(call, true, 0, out))
        return;
    struct span value = pop_value_in_the_way(v, p->queue);
    if (value.len > 0) {
        api_error(&out->reply, V2_NOT_DIR, value, version_index(v));
        return;
    }
    api_success(&out->reply, version_index(v), call->view->raft_index, call->view->raft_term);
    out->reply.only_read = true;
    if (p->shows == POP_METRICS) {
        out->reply.type = API_TYPE_METRICS;
        add_metrics(b, p->queue, count_jobs(call, p->queue));
        return;
    }
    buf_char(b, '{');
    /* Counting passes all jobs, so for each page it would make a whole list quadratic. */
    if (p->shows != POP_JOBS_IN_STATE && p->after.len == 0)
        add_numbers(b, count_jobs(call, p->queue));
    if (p->blocked.len > 0)
        api_json_text(b, "blocked", p->blocked);
    if (p->shows == POP_NUMBERS || pop_list(call, p, &out->reply))
        buf_lit(b, "}\n");
}
