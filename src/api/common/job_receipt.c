#include "api/common/job_receipt.h"

#include "api/common/reply.h"
#include "base/proto/url.h"
#include "data/store/edit.h"
#include "data/store/node.h"
#include "data/store/path.h"
#include "data/store/read.h"

#define ROUTE "/v2/pop"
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
