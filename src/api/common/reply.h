/* Replies that several features give. api_error is in api/api.h. */
#pragma once

#include "api/api.h"
#include "data/auth/grant.h"

/* `text` and `allow` are static. */
void api_fixed(struct api_reply *out, int status, enum api_type type, struct span text);
void api_not_allowed(struct api_reply *out, const char *allow);
/* An error outside of /v2/keys: {"message":"TEXT"}. */
void api_message(struct api_reply *out, int status, struct span text);
/* The same with `subject` in the middle of the text. It may hold any bytes. */
void api_message_about(struct api_reply *out, int status, const char *before, struct span subject,
                       const char *after);
/* api_error with a short, formatted cause. */
void api_errorf(struct api_reply *out, enum v2_code code, uint64_t index, const char *fmt, ...)
    CP_PRINTF(4, 5);
/* api_error without the "}\n" at its end, so that the caller can add members. */
void api_error_open(struct api_reply *out, enum v2_code code, struct span cause, uint64_t index);
/* api_error with the next step as the field `detail`, because clients of etcd compare the other
 * fields. An empty one is left out, and so is any under the name etcd. */
void api_error_with_detail(struct api_reply *out, enum v2_code code, struct span cause,
                           struct span detail, uint64_t index);
/* Tells the seconds that a key has left in a header, for a response whose body is a bare value. */
void api_add_ttl(struct api_reply *out, int64_t ttl_s);
/* HTTP 401, in the form of the routes that need ASK. Unless CALLER is NULL, it says which
 * permission that user lacks: as `X-Copse-Lacks: read /web/a`, and in words as the field `detail`.
 * Under the name etcd, the body does not tell that from a wrong password. */
void api_unauthorized(struct api_reply *out, const struct grant_ask *ask, struct span why,
                      const struct caller *caller);
/* The same, but in the form of /v2/keys even if ASK needs the role root. */
void api_unauthorized_error(struct api_reply *out, const struct grant_ask *ask, struct span why,
                            const struct caller *caller);
/* Replaces `out` by error 300 with status 503 and Retry-After. */
void api_try_later(struct api_reply *out, const char *cause);
/* Refuses a request that finds no memory for its response: for now, or `for_good`. */
void api_no_room(struct api_reply *out, bool for_good);
/* Call it after each item of a list that can grow with the data. It counts the body until it is
 * sent, and `other_bytes` with it. If there is no room, it replaces `out` by a refusal, and returns
 * false. */
bool api_reply_fits(struct api_reply *out, struct memory_budget *budget, size_t other_bytes);
/* The head of a JSON reply with status 200. */
void api_success(struct api_reply *out, uint64_t etcd_index, uint64_t raft_index,
                 uint64_t raft_term);

/* Call it before each item of a JSON array or object: adds a comma unless the item is the first. */
void api_json_comma(struct buf *b);
/* Adds "NAME":"TEXT" to the object that is open. */
void api_json_text(struct buf *b, const char *name, struct span text);
