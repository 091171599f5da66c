/* key_transaction: a change of one key as a transaction, which can depend on a lock and bind the
 * key to a lease. */
#pragma once

#include "cli/common/opts.h"
#include "cli/common/reply.h"
#include "cli/common/session.h"

/* Whether the key API cannot do it. */
bool key_transaction_is_needed(const struct opts *o);
/* Does what COMMAND, such as "set", does with KEY. VALUE is NULL if the command has none. Returns 0
 * with OUT filled, or an error with F set: ERR_USAGE if no transaction can do it. */
int key_transaction_send(struct session *s, const char *command, const struct opts *o,
                         const char *key, const struct buf *value, struct event_reply *out,
                         struct fail *f) CP_MUST_CHECK;
