/* preflight: what a start checks, short of opening sockets, asking other members, and writing. */
#pragma once

#include "server/serve/options.h"

/* O is checked by itself. The errors are those of the start. DEAD_LISTENER: see secure_check. */
int preflight(const struct options *o, struct err *dead_listener, struct err *e) CP_MUST_CHECK;
/* The same, but the data may be missing or damaged. */
int preflight_without_data(const struct options *o, struct err *dead_listener,
                           struct err *e) CP_MUST_CHECK;
