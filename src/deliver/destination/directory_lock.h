/* Pulls into one directory take turns, so that a check or a reload never sees the unchecked content
 * of another pull. A turn lasts while any process has its descriptor open. */
#pragma once

#include "base/err.h"

#include <stdint.h>

struct turn {
    int fd; /* 0: none */
    /* For the environment of commands. A pull that they start shares the turn. */
    char variable[64];
};

/* Waits for the turn in `dir`. Fails with -EINTR if a signal tells us to stop, and with -ETIMEDOUT.
 */
int turn_take(struct turn *t, int dir, uint64_t wait_ms, struct err *e) CP_MUST_CHECK;
void turn_end(struct turn *t);
