/* fence: COPSE_FENCE, the locks that writes depend on. base/proto/fence_line.h has its form.
 * COPSE_FOUNDING_ID names their store, because the numbers of locks repeat after a wipe. */
#pragma once

#include "base/buf.h"
#include "base/check.h"
#include "client/servers/client.h"

#include <stdbool.h>
#include <stdint.h>

struct span fence_text(void);
bool fence_is_set(void);
/* Whether a write has failed because one of the locks is no longer held. */
bool fence_is_lost(const struct fail *f);
/* Whether a request with the number of a lease was refused because the store is another one now. */
bool fence_meets_other_store(const struct fail *f);
/* Adds a lock to the environment. `founding_id` is that of its store, or 0 if it is not known. */
void fence_add(struct span key, uint64_t created_index, uint64_t founding_id);
/* For a request that has the fence: lets any other store than that of the locks refuse it. */
void fence_name_store(struct client_request *r);
/* 0 if each line names a lock, or ERR_USAGE with the reason in WHY. */
int fence_check(struct buf *why) CP_MUST_CHECK;
