/* account_render: users and roles as v2's JSON. */
#pragma once

#include "api/common/request.h"
#include "data/store/account.h"

/* {"user":"a","roles":["r"]}: what a PUT answers. */
void account_render_user(struct buf *b, struct span name, struct texts roles);
/* {"role":"r","permissions":{"kv":{"read":["/x"],"write":null}}} */
void account_render_role(struct buf *b, struct span name, struct texts read, struct texts write);
/* The same of the role NAME or of root, with a comma if B needs one. False: it is unknown. */
bool account_render_role_named(struct buf *b, const struct accounts *a, struct span name);
/* {"user":"a","roles":[whole roles]}. MISSING gets the first of the user's roles that does not
 * exist, or stays; such roles are left out. Returns false as api_reply_fits does. */
bool account_render_whole_user(struct api_reply *reply, struct memory_budget *budget,
                               const struct accounts *a, const struct user *u,
                               struct span *missing);
