/* queue: claims a job of a queue, and removes it.
 *
 * base/proto/queue_names.h defines jobs and claims. This worker's claim is a lease, and only the
 * holder of that lease removes the job. So if the response to a removal is lost and the job is
 * gone, it was ours. A full store refuses leases. A job that is only printed is then removed on
 * condition that nobody has a claim, and a lost response leaves a doubt.
 *
 * Each attempt at a claim costs a log entry, so a worker first reads which jobs are claimed. If
 * another worker is quicker all the same, it goes on at a random one of the first QUEUE_PAGE_KEYS,
 * because all losers would otherwise meet again at the next job. */
#pragma once

#include "client/lease/lease.h"

#include <jansson.h>

#define QUEUE_PAGE_KEYS 64

/* The caller sets the first four fields, and zeroes the others. */
struct queue {
    struct session *session;
    const char *dir;
    int64_t ttl_s;    /* of a claim */
    bool needs_claim; /* even in a full store */

    struct buf key;        /* of the job */
    struct http_reply job; /* its value is the body, and its index the ETag */
    struct lease claim;    /* zeroed if there is none */
    json_t *withdrawal;    /* a transaction that ends a claim which may have been made; or NULL */
    bool has_rivals;       /* another worker has been quicker at some time */
    bool is_in_doubt;      /* a removal has got no response */
};

/* Claims and reads a job. Returns -EAGAIN if none is free, with the index of that state in
 * `f->index`; or another error with `f` set. */
int queue_claim(struct queue *q, const struct time_limit *limit, struct fail *f) CP_MUST_CHECK;
bool queue_has_claim(const struct queue *q);
/* Removes the job, and with `has_failed` stores it in DIR/failed in the same transaction. Retries
 * through an outage. Returns -EAGAIN if somebody else has removed, replaced or claimed the job. */
int queue_remove(struct queue *q, bool has_failed, struct fail *f) CP_MUST_CHECK;
/* Replaces the claim by an ordinary key, so that all workers pass the job over for that time. */
int queue_set_aside(struct queue *q, int64_t time_s) CP_MUST_CHECK;
/* Ends the claim, if there is one. If no server answers, it expires by itself. */
void queue_release(struct queue *q);
void queue_fini(struct queue *q);
