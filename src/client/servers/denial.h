/* What to do after a request was refused with HTTP status 401. */
#pragma once

#include "client/servers/client.h"

/* Sets `f->denial` to one line, which depends on `f->permission`. Under the name etcdctl, it does
 * so only for a terminal. client_do does this itself. */
void denial_explain(const struct client *c, struct fail *f);
