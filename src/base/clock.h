/* clock: time as an interface, so that simulation can replace it. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define NS_PER_MS INT64_C(1000000)
#define NS_PER_S  INT64_C(1000000000)

struct clock {
    uint64_t (*mono_ns)(void *ctx); /* never goes back */
    int64_t (*wall_ns)(void *ctx);  /* since 1970, may be stepped */
    uint64_t (*boot_ns)(void *ctx); /* since boot; unlike mono_ns it goes on during suspend */
    uint64_t (*boot_id)(void *ctx); /* differs from that of the last boot; 0: unknown */
    bool (*is_synced)(void *ctx);   /* the kernel calls wall_ns synchronized; NULL: unknown */
    void *ctx;
};

extern const struct clock clock_system;

/* Whether this process may call clock_system's is_synced. A filter of system calls may end a
 * process for that, so a child tries it: call this before there are threads. */
bool clock_may_ask_sync(void);

static inline uint64_t clock_mono_ns(const struct clock *c)
{
    return c->mono_ns(c->ctx);
}

/* Of clock_system. */
static inline uint64_t clock_mono_ms(void)
{
    return clock_mono_ns(&clock_system) / NS_PER_MS;
}

/* Signals do not shorten it. */
void clock_sleep_ms(uint64_t ms);

static inline int64_t clock_wall_ns(const struct clock *c)
{
    return c->wall_ns(c->ctx);
}

static inline uint64_t clock_boot_ns(const struct clock *c)
{
    return c->boot_ns(c->ctx);
}

static inline uint64_t clock_boot_id(const struct clock *c)
{
    return c->boot_id(c->ctx);
}

static inline bool clock_is_synced(const struct clock *c)
{
    return c->is_synced != NULL && c->is_synced(c->ctx);
}

/* What a member writes down of the cluster's time (cluster/state/cluster_time.h), for its next start. */
struct time_note {
    uint64_t boot_id;  /* of the machine, as clock_boot_id */
    int64_t offset_ns; /* cluster time minus time since that boot */
    int64_t at_ns;     /* cluster time when it was written; 0: there is no note */
    bool confirmed;    /* what was shown then was the time of a synchronized clock */
};
