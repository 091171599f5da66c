/* A frozen member keeps its connections open and never responds. To a request, it looks like a slow
 * member or a quiet watch. So while a request waits, the proxy asks that member for its version,
 * over a new connection. Any response will do. Without one, the endpoint is left out for a while.
 * If it was silent, the requests that wait there also give up. A response that began after the
 * probe goes on, because it shows that the member is back.
 *
 * A request whose connection breaks also starts a probe, because the request may be at fault. The
 * member is left out only if the probe fails too.
 *
 * A sick member may serve old values, and refuses other requests or lets them wait. But it tells
 * a probe that it is sick. So that no request has to find that out, the first endpoint also gets a
 * routine probe every few seconds, which leaves no member out.
 *
 * Every follower is sick while the cluster replaces a frozen leader, and that leader may be the
 * next endpoint. So if the first endpoint is sick, the others are probed in turn, and requests move
 * only to one that is well. A silent one ends that search, because the first endpoint may have
 * recovered meanwhile. The next search continues after it, so every endpoint gets its turn.
 *
 * One member is asked at a time. Only the worker's thread may use this. */
#pragma once

#include "server/proxy/calls.h"
#include "server/proxy/member_list.h"

struct probe {
    struct calls *calls;
    const struct peer_trust *trust;
    struct member_list *members;
    int timer_fd; /* -1 at first */
    /* private */
    struct httpd_event timer;
    enum { PROBE_FOR_REQUEST, PROBE_ROUTINE, PROBE_SEARCH } purpose;
    uint64_t begun_ns;
    struct call call;
    struct endpoints *endpoints; /* a reference; NULL while no member is asked */
    struct endpoint *endpoint;
};

/* Begins the routine probes. Returns 0 or -errno. */
int probe_attach(struct probe *probe, struct httpd_worker *worker) CP_MUST_CHECK;
/* Asks `endpoint`, which is one of `endpoints`, unless a probe is under way. */
void probe_start(struct probe *probe, struct endpoints *endpoints, struct endpoint *endpoint);
/* The same, unless it was asked recently or is the only one. */
void probe_start_if_due(struct probe *probe, struct endpoints *endpoints,
                        struct endpoint *endpoint);
/* Whether `endpoint` has left the probe that is under way unanswered for half a second. */
bool probe_is_late(const struct probe *probe, const struct endpoint *endpoint);
void probe_fini(struct probe *probe);
