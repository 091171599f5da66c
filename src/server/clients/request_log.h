/* request_log: what the access log, the audit log and the level DEBUG say of a request. The query
 * is left out: it may have a value in it. */
#pragma once

#include "server/clients/request.h"

/* A reply to K is on its way; R as before its body was taken. */
void request_log_reply(struct request *k, const struct api_reply *r);
/* One of several writes of K is done, and R has its results. */
void request_log_step(struct request *k, const struct api_reply *r);
/* The request of K has ended. */
void request_log_end(struct request *k);
