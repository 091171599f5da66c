/* memory_wait: lets requests wait for memory by the rule of base/memory/client_memory.h. A body
 * waits in its socket. A whole request is handled again when its memory is granted. This module
 * keeps the time, and finds the clients that have stalled. Worker's thread only. */
#pragma once

#include "server/clients/request.h"

/* K waits for CLAIM, one of its own that has just been refused. Returns false if it may wait no
 * longer: then the caller refuses it. */
bool memory_wait_begin(struct request *k, struct memory_claim *claim) CP_MUST_CHECK;

/* Does any request of any worker wait? */
static inline bool memory_wait_is_on(const struct worker *w)
{
    struct memory_budget *budget = w->server->conf.memory;

    return budget != NULL &&
           atomic_load_explicit(&budget->clients.n_waiting, memory_order_relaxed) > 0;
}

/* While that is so, call this after each round of requests, until it returns NULL. It returns each
 * whole request whose wait is over, with or without its memory, to be handled again. */
struct request *memory_wait_next(struct worker *w);
