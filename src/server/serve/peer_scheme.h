/* Finds out by which scheme the other members call this one. Main thread, during the start. */
#pragma once

#include "cluster/engine/engine.h"
#include "server/serve/bootstrap.h"

/* Whether the cluster lists this member with http. Its URL may have been changed while it was
 * stopped, so the other members are asked too, which can take some seconds. No answer turns https
 * into http. */
bool peer_scheme_is_plain(struct engine *engine, const struct bootstrap *b);
