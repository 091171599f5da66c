/* new_token: /new, which makes a token: a directory below which the members of a new cluster find
 * each other (server/discovery/discovery.h). */
#pragma once

#include "api/api.h"

struct new_token;

/* The reply to the last write of T, which is released, becomes the reply to the request. */
void new_token_reply(struct new_token *t, struct api_reply *out);
