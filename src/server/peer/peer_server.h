/* peer_server: the HTTP server on the peer URLs, with a thread of its own. */
#pragma once

#include "base/proto/limits.h"
#include "server/peer/peer.h"

#include <stdatomic.h>

struct peer_server;
struct stream_sender;

/* What came in from each member, for whoever looks; the peer server writes. An id of 0 is free; ids
 * are set once. Members beyond the last place are not counted. */
struct inbound {
    atomic_uint streams; /* open now */
    _Atomic uint64_t twin_id, twin_ms; /* the last member that was seen to run twice, and when */
    struct inbound_member {
        _Atomic uint64_t id, bytes, refused_founding_id;
        _Atomic uint64_t too_old_ms; /* when its stream was last refused for its version, or 0 */
    } from[LIMIT_MEMBERS];
};

/* CONF, API, STREAMS and INBOUND stay until peer_server_stop. */
int peer_server_start(struct peer_server **out, const struct peer_conf *conf, struct api *api,
                      struct stream_sender *streams, struct inbound *inbound,
                      struct err *e) CP_MUST_CHECK;
/* Nothing reaches the engine afterwards. NULL is fine. */
void peer_server_stop(struct peer_server *g);
