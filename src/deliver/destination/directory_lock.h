/* One pull at a time changes a directory, so that a check or a reload never sees the unchecked
 * content of another pull. The lock lasts while any process has its descriptor open. */
#pragma once

#include "base/err.h"

#include <stdint.h>

struct directory_lock {
    int fd; /* 0: none */
    /* For the environment of commands. A pull that they start shares the lock. */
    char variable[64];
};

/* Waits for the lock of `dir`. Fails with -EINTR if a signal tells us to stop, and with -ETIMEDOUT.
 */
int directory_lock_take(struct directory_lock *l, int dir, uint64_t wait_ms,
                        struct err *e) CP_MUST_CHECK;
void directory_lock_release(struct directory_lock *l);

/* Reserves one name in `dir` until that descriptor is closed. This does not affect the lock above.
 * Returns false if another process has reserved it, and true where directories have no locks. */
bool directory_lock_reserve(int dir, const char *name);
