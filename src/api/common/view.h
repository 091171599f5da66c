/* view: the one version of the tree that a request is judged by and answered from. Judging by one
 * version and reading another would give new data to somebody whose right to read it was revoked.
 */
#pragma once

#include "cluster/engine/engine.h"
#include "data/auth/grant.h"

struct view {
    struct engine *engine;
    unsigned slot;                  /* the worker's reader slot */
    const struct version *version;  /* NULL: not pinned */
    uint64_t raft_index, raft_term; /* never newer than the version */
    struct caller caller;           /* once admitted, with accounts on; borrows from the version */
};

/* Pins the newest version at the first call, and gives the same one from then on. */
const struct version *view_version(struct view *v);
/* The pin outlives the request: gives it for store_pin_release, or -1 when there are too many. */
int view_keep(struct view *v);
void view_end(struct view *v);
