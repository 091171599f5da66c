/* People expect --timeout to end a wait, but it only limits requests. This module points to --wait
 * once that time has passed. It has a thread of its own, so it never interrupts the wait. */
#pragma once

#include "client/session/session.h"

#include <pthread.h>

/* Begins zeroed. */
struct timeout_hint {
    bool is_started;
    const char *option, *what;
    int delay_ms;
    int cancel_fd;
    pthread_t thread;
};

/* Call this when a wait without an end begins. `what` names it, such as "a watch". Does nothing if
 * the hint is started already, is not needed, or gets no thread. */
void timeout_hint_start(struct timeout_hint *hint, const struct session *s, const char *what);
/* Call this when the wait is over. Does nothing unless the hint is started. */
void timeout_hint_end(struct timeout_hint *hint);
