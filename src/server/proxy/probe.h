/* A frozen member keeps its connections open and never responds. To a request, it looks like a slow
 * member or a quiet watch. So while a request waits, the proxy asks that member for its version,
 * over a new connection. Any response will do. Without one, the endpoint is left out for a while.
 * If it was silent, its `freezes` also goes up, and the requests that wait there give up.
 *
 * A request whose connection breaks also starts a probe, because the request may be at fault. The
 * member is left out only if the probe fails too.
 *
 * One member is asked at a time. Only the worker's thread may use this. */
#pragma once

#include "server/proxy/calls.h"
#include "server/proxy/endpoints.h"

struct probe {
    struct calls *calls;
    const struct peer_trust *trust;
    /* private */
    struct call call;
    struct endpoints *endpoints; /* a reference; NULL while no member is asked */
    struct endpoint *endpoint;
};

/* Asks `endpoint`, which is one of `endpoints`, unless a probe is under way. */
void probe_start(struct probe *probe, struct endpoints *endpoints, struct endpoint *endpoint);
/* The same, unless it was asked recently or is the only one. */
void probe_start_if_due(struct probe *probe, struct endpoints *endpoints,
                        struct endpoint *endpoint);
/* Ends the call, if one is under way. */
void probe_stop(struct probe *probe);
