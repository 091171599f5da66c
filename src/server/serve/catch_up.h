/* Sets api.caught_up_index without waiting for the first write. So a member that later loses its
 * leader can still tell at once why it refuses a write. Main thread. */
#pragma once

#include "api/api.h"

/* Starts a linearizable read, unless one has succeeded or is under way. Call it now and then. */
void catch_up_in_background(struct api *api);
