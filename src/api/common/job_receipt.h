/* job_receipt: what a worker gets with a job, and shows to renew or finish it.
 *
 * A receipt names the claim that its take has made. It is valid while that claim lasts, and after
 * that for as long as the job has no other claim and still has the note of the same take. */
#pragma once

#include "api/common/job.h"

struct job_receipt {
    struct span key;      /* of the job */
    uint64_t job_index;   /* its modifiedIndex */
    uint64_t claim_index; /* the createdIndex of its claim */
};

/* Appends the receipt as the path and query of a URL. */
void job_receipt_spell(const struct job_receipt *r, struct buf *out);

/* Whether the job is still the one that the worker has got. */
bool job_receipt_has_job(const struct job_receipt *r, const struct job *job);
bool job_receipt_has_claim(const struct job_receipt *r, const struct job *job);
bool job_receipt_has_note(const struct job_receipt *r, const struct job *job);

/* Returns true if `out` has a refusal. The version must be linearizable, unless the receipt has
 * both its job and its claim. */
bool job_receipt_refuse(const struct job_receipt *r, const struct job *job, bool is_renewal,
                        const struct version *v, struct api_reply *out);
/* The refusal that tells a worker that nobody else can get its job, so that it need not stop. */
void job_receipt_tell_gone(struct api_reply *out, uint64_t index);

/* ---- a transaction that finishes a job ---- */

/* Reads and tests the receipt, admits the caller to its queue, and plans the removal of the job in
 * `removal`, whose first condition then has the key of the job. Returns false if `out` has a
 * refusal, or a read to wait for. */
bool job_receipt_plan_removal(const struct api_call *call, struct span text,
                              struct job_txn *removal, struct api_result *out);
/* Adds that plan to the end of the caller's transaction. Returns false if `out` has a refusal. */
bool job_receipt_join_removal(struct txn *t, const struct txn *removal, struct api_result *out);
/* Marks error 101 as a refusal of the receipt, because a false condition has that code too. */
void job_receipt_mark_refusal(struct api_reply *out);
