/* peers: the peer URLs and the floor behind them, as the server's ladder takes them up and down. */
#pragma once

#include "server/peer/peer.h"
#include "server/serve/listeners.h"
#include "server/serve/secure.h"
#include "storage/disk/datadir.h"

struct peers {
    const struct memory_budget *memory; /* set before peers_start */
    uint64_t founding_id;               /* as peers_start has read it */
    struct peer *peer;
    struct engine *engine; /* once it runs */
};

/* The way out, for the engine: peer_wire. SOCKETS stay the caller's until peers_stop. */
int peers_start(struct peers *p, const struct datadir *dir, const struct secure *secure,
                const struct listen_set *sockets, uint64_t cluster_id, uint64_t member_id,
                struct err *e) CP_MUST_CHECK;
/* For engine_conf.keep_founding. */
void peers_keep_founding(struct peers *p, const struct datadir *dir, uint64_t id);
/* The way in. */
int peers_open(struct peers *p, struct api *api, struct err *e) CP_MUST_CHECK;
void peers_close(struct peers *p);
/* For struct api, with the struct peer. */
bool peers_not_called(void *peer);
/* After the engine; a zeroed struct is fine. */
void peers_stop(struct peers *p);
