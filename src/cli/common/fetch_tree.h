/* fetch_tree: the recursive listing of a directory, as one response. */
#pragma once

#include "cli/common/client.h"
#include "cli/common/session.h"
#include "cli/tree/listing.h"

/* Opens the session for commands that may take long: no time limit but that for connecting. */
enum exit_status fetch_tree_open(struct session *s) CP_MUST_CHECK;
/* 0 with NODES before the first node of DIR; or an error with F set: F->code is that of the key
 * API, if the server gave one. NODES reads from REPLY; finish both in any case, NODES first. */
int fetch_tree(struct client *c, struct span dir, struct http_reply *reply, struct listing *nodes,
               struct fail *f) CP_MUST_CHECK;
