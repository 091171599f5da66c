/* proxy: passes what clients ask on to the members of a cluster. It has no data but the members'
 * peer URLs.
 *
 * One thread has one event loop (httpd's) for clients and, through libcurl, for members:
 *
 *     client ─► httpd ─► exchange ─► calls ─► member      request: whole, then sent
 *     client ◄─ httpd ◄─ exchange ◄─ calls ◄─ member      answer: flows through a small buffer
 *
 * A client that reads slowly fills the buffer, and then nothing is read from the member. A write is
 * sent once: it has a connection of its own, since libcurl repeats a request when a connection that
 * was used before breaks. */
#pragma once

#include "base/buf.h"
#include "base/err.h"
#include "base/proto/policy.h"
#include "net/call/trust.h"
#include "net/tls/tls.h"

struct proxy;

struct proxy_conf {
    const char *data_dir;
    const struct span *peer_urls; /* of members; needed until proxy_start returns */
    unsigned n_peer_urls;
    const struct span *named_urls; /* as in member_list.h; needed until proxy_start returns */
    unsigned n_named_urls;
    bool readonly;
    struct policy policy;
    const char *host_names;                 /* as in server/clients/host.h */
    struct peer_trust to_peers, to_clients; /* for calls to peer URLs, and to client URLs */
    const int *listen_fds;
    const bool *listen_kept; /* as in httpd.h */
    const bool *listen_tls;
    unsigned n_listen;
    const int *metrics_fds; /* those of listen_fds that serve nothing but metrics and health */
    unsigned n_metrics;
    struct tls *tls;
    unsigned connections_max, head_bytes, idle_timeout_s;
    uint64_t memory_bytes;                       /* for the whole process */
    size_t bodies_bytes;                         /* of that, for bodies of requests */
    void (*metrics)(void *ctx, struct buf *out); /* adds what the process has to say */
    void *metrics_ctx;
};

/* Returns when the members have been asked for the first time, whether they answered or not. What
 * CONF points to stays until proxy_stop, if not marked. */
int proxy_start(struct proxy **out, const struct proxy_conf *conf, struct err *e) CP_MUST_CHECK;
/* Requests wait until this call. */
void proxy_open(struct proxy *p);
void proxy_stop(struct proxy *p);
