/* secret: bcrypt, as etcd has it: $2a$, cost 10. Slow on purpose: not for the threads that answer.
 * A random password gets the lowest cost, because it cannot be guessed even with a fast hash. */
#pragma once

#include "base/proto/limits.h"
#include "base/span.h"

#include <stdbool.h>

/* PASSWORD has no NUL and at most LIMIT_PASSWORD_BYTES. False: the library refuses. */
bool secret_hash(struct span password, bool is_random, char out[LIMIT_HASH_BYTES]);
/* Whether TEXT has the form of a hash. Quick. */
bool secret_is_hash(struct span text);
/* Whether HASH has the cost of a random password. */
bool secret_is_quick(struct span hash);
/* Whether HASH was made of PASSWORD. Takes its time in any case, also for a hash that is none. */
bool secret_check(struct span password, struct span hash);
