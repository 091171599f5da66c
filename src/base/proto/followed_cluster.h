/* The cluster that a client or a proxy belongs to.
 *
 * Another cluster may answer at a member's address, for example after the host was reinstalled.
 * Such an address is skipped. But a restore can change the id for good. So a new id is taken once
 * the old one has been looked for in vain for FOLLOWED_CLUSTER_GONE_S. Idle time does not count.
 *
 * It is taken only if an address that the user has named leads to it. An address that was merely
 * advertised may have gone to anybody's container during the outage. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#define FOLLOWED_CLUSTER_GONE_S 30

struct followed_cluster {
    uint64_t id;            /* 0: not known yet */
    uint64_t gone_ms;       /* when it counts as gone; 0: it gave the last response */
    bool has_refused_other; /* during this outage, because no named address led there */
};

/* Notes a request that this cluster has not answered. */
static inline void followed_cluster_miss(struct followed_cluster *c, uint64_t now_ms)
{
    if (c->gone_ms == 0)
        c->gone_ms = now_ms + FOLLOWED_CLUSTER_GONE_S * UINT64_C(1000);
}

/* Notes the id of a response, or 0 if it has none. Returns false if it is another cluster's. */
static inline bool followed_cluster_accepts(struct followed_cluster *c, uint64_t id,
                                            uint64_t now_ms)
{
    if (id == 0)
        return true;
    if (c->id == 0 || c->id == id)
        *c = (struct followed_cluster){.id = id};
    else
        followed_cluster_miss(c, now_ms);
    return c->id == id;
}

/* Before it takes a new id, the caller must also ask all addresses once more. */
static inline bool followed_cluster_is_gone(const struct followed_cluster *c, uint64_t now_ms)
{
    return c->gone_ms != 0 && now_ms >= c->gone_ms;
}
