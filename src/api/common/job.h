/* job: one job with its hidden keys (base/proto/queue_names.h), and transactions that change it.
 *
 * A member plans each change in its own copy, on condition that the job is still as it has seen it.
 * If that fails, the request is handled again. These are plain transactions, so queues need no
 * command of their own in the log. */
#pragma once

#include "api/common/write.h"
#include "base/proto/queue_names.h"

/* What the note of a job says. */
struct job_note {
    uint64_t attempts, limit; /* the limit is that of the last take; 0: none */
    uint64_t due_s;           /* since 1970: the job has waited from then on, or will; 0: unknown */
    struct span worker;       /* of the last take */
};

/* Borrows from the key and the version. */
struct job {
    struct span key;
    const struct node *node, *claim, *note, *reason; /* each may be NULL */
    struct job_note facts;
    uint64_t ttl_s; /* until the job itself expires; 0: never */
};

/* `note` may be NULL. A job that has none, or was replaced since, has had no attempt. */
struct job_note job_read_note(const struct node *job, const struct node *note);
/* The time on the cluster's wall clock, as in `due_s`. */
uint64_t job_now_s(const struct api_call *call);
/* The seconds that a key has left, or 0 if it has no TTL. `n` may be NULL. */
uint64_t job_ttl_left_s(const struct api_call *call, const struct node *n);

/* `key` ends with the name of a job. */
struct job job_at(const struct api_call *call, struct span key);
/* The state of the job that has this claim, which may be NULL. */
enum queue_state job_state_by(const struct node *claim);
/* Whether the job has had its last attempt. */
bool job_is_spent(const struct job *job);
/* Empty if there is none. */
struct span job_reason(const struct job *job);
/* As api_admit, for all keys of the queue. */
bool job_admit_queue(const struct api_call *call, struct span queue, bool writes,
                     struct api_result *out);
/* Returns true if it has refused a key that cannot be that of a queue. */
bool job_refuse_queue(struct span queue, struct api_result *out);

/* Starts zeroed. It copies keys and short texts, but borrows the values of jobs. */
struct job_txn {
    struct txn txn;
    uint64_t job_ttl_s; /* of the job that it has required last: a note or reason ends with that */
    char first_copies[512]; /* enough for a usual job, which so needs no allocation */
    size_t first_bytes;
    char **copies; /* those that have not fitted */
    size_t n_copies;
    struct buf scratch;
};

/* Adds the conditions that the job, its claim and its note are unchanged. */
void job_txn_require(struct job_txn *t, const struct job *job);
void job_txn_require_reason(struct job_txn *t, const struct job *job);
void job_txn_require_missing(struct job_txn *t, struct span key);
void job_txn_add(struct job_txn *t, struct store_op op);
/* Returns a copy of `text` that lasts as long as `t`. */
struct span job_txn_copy(struct job_txn *t, struct span text);

/* These write the keys beside the job `key`. A take writes the claim and then the note, so the note
 * has the index after that of its claim. OP_EXIST_YES keeps the createdIndex. */
void job_txn_claim(struct job_txn *t, struct span key, struct span value, uint64_t ttl_s,
                   enum op_exist exist);
void job_txn_note(struct job_txn *t, struct span key, struct job_note note, enum op_exist exist);
/* Does nothing for an empty reason. */
void job_txn_reason(struct job_txn *t, struct span key, struct span reason);

/* Deletes `node`, unless it is NULL. It is the job's key with that prefix. */
void job_txn_delete(struct job_txn *t, const struct job *job, const char *prefix,
                    const struct node *node);
/* Deletes the job, and all keys beside it. */
void job_txn_remove(struct job_txn *t, const struct job *job);
/* The same, and writes its value and mode to `key`. A `ttl_s` of 0 means none. */
void job_txn_move(struct job_txn *t, const struct job *job, struct span key, uint64_t ttl_s);
/* Frees the job in its place, with a new note. */
void job_txn_release(struct job_txn *t, const struct job *job, struct job_note note);
/* Moves the job to the failed ones. */
void job_txn_fail(struct job_txn *t, const struct job *job, struct span reason);

/* As api_propose_txn. `reply` must begin with job_txn_has_lost. */
struct api_write *job_txn_propose(const struct api_call *call, const struct job_txn *t,
                                  api_write_replier *reply, struct api_result *out);
/* Whether the write has met a change, so that the request must be handled again. */
bool job_txn_has_lost(const struct api_write *write);
void job_txn_fini(struct job_txn *t);
