/* Turns a response that means the same for every route into a failure, with words for people. */
#pragma once

#include "client/httpc/http.h"

#define REFUSAL_PAUSES_MAX 30 /* of one request */

/* Whether REPLY is a 503 from a member or proxy of copse or etcd. They send it before they do
 * anything. Other proxies also send 503 for a request that they have passed on. */
bool refusal_is_own_503(const struct http_reply *reply);
/* ERR_NET with F set for a server error, which another member may not have. Otherwise 0. */
int refusal_of_member(const char *endpoint, const struct http_reply *reply,
                      struct fail *f) CP_MUST_CHECK;
/* The same for a request that has not reached the API: it is too long, lacks TLS, or a proxy
 * refuses it. */
int refusal_of_request(const struct http_reply *reply, struct fail *f) CP_MUST_CHECK;
/* Returns the pause that Retry-After asks for, or 0 for no second try. A lasting client pauses only
 * if its sign-in was postponed: it handles other refusals itself, as by reading when it may not
 * watch. */
uint64_t refusal_pause_ms(const struct http_reply *reply, bool is_lasting);
