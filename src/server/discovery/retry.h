/* retry: the pauses between tries while nobody answers: 1, 2, 4 ... 30 s. */
#pragma once

#include "server/discovery/discovery.h"

struct retry {
    const struct discovery_calls *calls;
    unsigned next_s; /* 0: as after a good answer */
};

/* Says REASON, and waits. */
void retry_pause(struct retry *r, const char *reason);
