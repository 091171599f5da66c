/* transaction: a request to `/v2/txn`. */
#pragma once

#include "client/common/reply.h"
#include "client/common/session.h"

/* Adds the conditions of COPSE_FENCE to BODY. 0, or an error with F set. */
int transaction_add_fence(json_t *body, struct fail *f) CP_MUST_CHECK;
/* Sends BODY, an object with `if`, `then` and `else`, with the conditions of COPSE_FENCE added. 0
 * with the response, whatever it says, in REPLY; or an error with F set. Finish REPLY in both
 * cases. */
int transaction_send(struct session *s, json_t *body, struct http_reply *reply,
                     struct fail *f) CP_MUST_CHECK;
/* The same without the conditions of COPSE_FENCE. */
int transaction_post(struct client *c, const json_t *body, struct http_reply *reply,
                     struct fail *f) CP_MUST_CHECK;
/* Sends OPERATION alone, if CONDITION holds. Takes both over; CONDITION may be NULL. 0 with the
 * event in OUT, or an error with F set. */
int transaction_send_one(struct session *s, json_t *condition, json_t *operation,
                         struct event_reply *out, struct fail *f) CP_MUST_CHECK;
