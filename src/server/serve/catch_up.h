/* Sets api.caught_up_index without waiting for the first write. So a member that later loses its
 * leader can still tell at once why it refuses a write. The accounts are current then, so this is
 * also when the member warns of ways around them. Main thread. */
#pragma once

#include "api/api.h"
#include "server/serve/warnings.h"

struct catch_up {
    struct api *api;
    struct warnings *warnings;
    atomic_bool has_started; /* the read is under way, or has succeeded */
};

/* Starts a linearizable read, unless one has succeeded or is under way. Call it now and then. */
void catch_up_in_background(struct catch_up *c);
