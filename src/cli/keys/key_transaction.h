/* key_transaction: a change of one key as a transaction, which can depend on a lock and bind the
 * key to a lease. */
#pragma once

#include "cli/common/opts.h"
#include "cli/common/reply.h"
#include "cli/common/session.h"

/* Whether the key API cannot do it. */
bool key_transaction_is_needed(const struct opts *o);
/* Does what S->command says with KEY. VALUE is NULL if the command has none. EXIT_FINE with OUT
 * filled, or a status with the reason printed. */
enum exit_status key_transaction_send(struct session *s, const struct opts *o, const char *key,
                                      const struct buf *value,
                                      struct event_reply *out) CP_MUST_CHECK;
