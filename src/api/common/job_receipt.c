#include "api/common/job_receipt.h"

#include "api/common/parameters.h"
#include "api/common/reply.h"
#include "base/num.h"
#include "base/proto/url.h"
#include "data/store/edit.h"
#include "data/store/node.h"
#include "data/store/path.h"
#include "data/store/read.h"

#define ROUTE        "/v2/pop"
#define REMOVED_KEYS (1 + QUEUE_HIDDEN_KEYS)
#define RECEIPT_IS_OVER                                                                            \
    "this receipt was used already, or its time has run out and another worker has had the job. "  \
    "Take jobs with a longer ttl, or renew the receipt with a PUT"
#define JOB_IS_GONE                                                                                \
    "this receipt was used already, or the job was replaced or removed while it ran, or its time " \
    "has run out and another worker has finished it"

void job_receipt_spell(const struct job_receipt *r, struct buf *out)
{
    buf_lit(out, ROUTE);
    url_escape_key(out, r->key);
    buf_lit(out, "?prevIndex=");
    buf_u64(out, r->job_index);
    buf_lit(out, "&createdIndex=");
    buf_u64(out, r->claim_index);
}

bool job_receipt_has_job(const struct job_receipt *r, const struct job *job)
{
    return job->node != NULL && !node_is_dir(job->node) && job->node->modified == r->job_index;
}

bool job_receipt_has_note(const struct job_receipt *r, const struct job *job)
{
    return job->note != NULL && job->note->created == r->claim_index + 1;
}

/* A late renewal makes a new claim, and updates the note directly after it. */
bool job_receipt_has_claim(const struct job_receipt *r, const struct job *job)
{
    return job->claim != NULL &&
           (job->claim->created == r->claim_index ||
            (job_receipt_has_note(r, job) && job->note->modified == job->claim->created + 1));
}

void job_receipt_tell_gone(struct api_reply *out, uint64_t index)
{
    api_error(out, V2_TEST_FAILED, SPAN(JOB_IS_GONE), index);
    buf_lit(&out->headers, "X-Copse-Job: gone\r\n");
}

/* Without the header of job_receipt_tell_gone, a worker must stop: its queue was removed, or
 * another worker can get a job of that name. */
bool job_receipt_refuse(const struct job_receipt *r, const struct job *job, bool is_renewal,
                        const struct version *v, struct api_reply *out)
{
    bool is_same = job_receipt_has_job(r, job);
    if (job_receipt_has_claim(r, job) ||
        (is_same && job->claim == NULL && job_receipt_has_note(r, job)))
        return false;
    const struct node *queue = edit_node_at(version_root(v), path_parent(r->key));
    bool has_queue = queue != NULL && queue->created < r->claim_index;
    if (!is_same && has_queue && (job->node == NULL || !is_renewal))
        job_receipt_tell_gone(out, version_index(v));
    else
        api_error(out, V2_TEST_FAILED, is_same ? SPAN(RECEIPT_IS_OVER) : SPAN(JOB_IS_GONE),
                  version_index(v));
    return true;
}

/* ---- a transaction that finishes a job ---- */

static bool read_index(struct span *query, enum form_name name, uint64_t *out)
{
    struct url_pair pair;
    return url_next_pair(query, &pair) && form_find(pair.name) == name && num_u64(pair.value, out);
}

/* The reverse of job_receipt_spell. `r` borrows from `key`. */
static bool read_receipt(struct span text, struct job_receipt *r, struct buf *key)
{
    struct span query = text, path = span_cut(&query, '?'), bad;
    if (!span_starts(path, SPAN(ROUTE "/")) ||
        !url_unescape(key, span_from(path, strlen(ROUTE)), URL_PATH, &bad))
        return false;
    r->key = buf_as_span(key);
    return api_is_clean_path(r->key) && queue_kind_of(r->key) == QUEUE_JOB &&
           read_index(&query, FORM_PREV_INDEX, &r->job_index) &&
           read_index(&query, FORM_CREATED_INDEX, &r->claim_index) && query.len == 0;
}

void job_receipt_mark_refusal(struct api_reply *out)
{
    buf_lit(&out->headers, "X-Copse-Receipt: refused\r\n");
}

/* The reason has a condition too, so that no deletion of this plan can fail. */
bool job_receipt_plan_removal(const struct api_call *call, struct span text,
                              struct job_txn *removal, struct api_result *out)
{
    SCOPED(buf) key = {0};
    struct job_receipt r;
    if (!read_receipt(text, &r, &key)) {
        api_error(&out->reply, V2_INVALID_FIELD,
                  SPAN("\"receipt\" must be the receipt of a job, which begins with " ROUTE "/"),
                  0);
        return false;
    }
    struct span queue = path_parent(r.key);
    if (!job_admit_queue(call, queue, true, out) || job_refuse_queue(queue, out) ||
        api_refuse_loading(call, out))
        return false;
    const struct version *v = view_version(call->view);
    struct job job = job_at(call, r.key);
    bool is_same = job_receipt_has_job(&r, &job);
    if (!(is_same && job_receipt_has_claim(&r, &job)) && api_waits(call, true, 0, out))
        return false;
    bool is_refused = job_receipt_refuse(&r, &job, false, v, &out->reply);
    if (!is_refused && !is_same)
        job_receipt_tell_gone(&out->reply, version_index(v));
    if (is_refused || !is_same) {
        job_receipt_mark_refusal(&out->reply);
        return false;
    }
    job_txn_require(removal, &job);
    job_txn_require_reason(removal, &job);
    job_txn_remove(removal, &job);
    return true;
}

bool job_receipt_join_removal(struct txn *t, const struct txn *removal, struct api_result *out)
{
    unsigned at;
    if (t->n_conditions + REMOVED_KEYS > LIMIT_TXN_CONDITIONS ||
        t->then.n + REMOVED_KEYS > TXN_OPS_MAX) {
        api_error(&out->reply, V2_INVALID_FIELD,
                  SPAN("too large: \"receipt\" counts as four conditions and four operations"), 0);
        return false;
    }
    for (unsigned i = 0; i < removal->n_conditions; i++)
        t->condition[t->n_conditions++] = removal->condition[i];
    for (unsigned i = 0; i < removal->then.n; i++)
        *txn_list_add(&t->then) = removal->then.op[i];
    if (txn_keys_apart(&t->then, &at))
        return true;
    api_error(&out->reply, V2_INVALID_FIELD,
              SPAN("\"receipt\" removes the job, so no operation can name the job or its queue"),
              0);
    return false;
}
