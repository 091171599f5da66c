/* preflight: what a start checks, short of opening sockets, asking other members, and writing. */
#pragma once

#include "server/serve/options.h"

/* O is checked by itself. The errors are those of the start. */
int preflight(const struct options *o, struct err *e) CP_MUST_CHECK;
