/* A simulated fleet. The rules of the machines and of the pusher are the real ones. Servers, disks,
 * services and time are models, and all chance comes from one seed. */
#pragma once

#include "cli/machine/machine.h"
#include "cli/push/canary.h"

#include <check.h>
#include <inttypes.h>

#define HOSTS_MAX    6
#define CHANGES_MAX  256
#define TICK_MS      100
#define HEARTBEAT_MS UINT64_C(6000) /* three of them outlast a trial without the servers */
#define EDITED       (-1)

#define WORLD_ASSERT(w, condition)                                                                 \
    do {                                                                                           \
        if (!(condition))                                                                          \
            ck_abort_msg("FLEET_SEED=%" PRIu64 ", at %" PRIu64 " ms: %s", (w)->seed, (w)->now_ms,  \
                         #condition);                                                              \
    } while (0)

/* FLAW_NETWORK passes the health check, but cuts the machine off. Only trials have it. */
enum flaw { FLAW_NONE, FLAW_RENDER, FLAW_CHECK, FLAW_RELOAD, FLAW_HEALTH, FLAW_NETWORK };

/* A state of the inputs that are not live. Its position is its version; 0 is none. */
struct change {
    int text; /* the change that first rendered to these files */
    enum flaw flaw;
    bool is_written;
    unsigned reached, baked; /* a bit for each host that has had its files; for a whole bake */
};

struct files {
    int text; /* 0: there are none */
    uint64_t live;
};

struct host {
    struct machine_rules rules;
    uint64_t dead_until_ms, paused_until_ms, cut_until_ms, sick_until_ms;
    bool may_refuse_good; /* its health has failed for reasons of its own */

    /* On disk. */
    struct files files, way_back;
    struct machine_memory memory;
    uint64_t way_back_version, index;
    bool has_way_back, is_reload_due;

    /* The service. */
    struct files loaded;
    uint64_t loaded_ms; /* when it got this text */

    /* The process. */
    bool is_running;
    struct machine machine;
    struct files rendered, delivered;
    uint64_t probe_end_ms;
    struct buf report;
    uint64_t trying_id, offer_id, seen_index, read_ms, ask_ms;
    bool is_stored, is_heartbeat_due, must_read;

    /* On the servers. */
    struct buf stored;
    struct report parsed;
    uint64_t stored_ms;

    uint64_t false_ms; /* for how long it has been `current` without being so */
    uint64_t stale_ms; /* for how long it has run on a trial that is over */
};

struct world {
    uint64_t seed, random, now_ms;
    bool has_faults;
    FILE *trace;

    struct change changes[CHANGES_MAX];
    int changes_count, tree;
    uint64_t live, index, down_until_ms;
    struct {
        uint64_t id, end_ms;
        int base, change;
        unsigned chosen;
    } trial;

    struct host hosts[HOSTS_MAX];
    unsigned hosts_count;

    struct {
        bool is_running;
        uint64_t stalled_until_ms;
        int base, change;
        struct canary_settings settings;
        struct fleet fleet;
        struct canary canary;
    } pusher;
    unsigned written, stopped; /* trials */
};

static inline uint64_t world_below(struct world *w, uint64_t limit)
{
    w->random = w->random * UINT64_C(6364136223846793005) + UINT64_C(1442695040888963407);
    return (w->random >> 33) % limit;
}

/* True once in so many times, while there are faults. */
static inline bool world_fault(struct world *w, uint64_t once_in)
{
    return w->has_faults && world_below(w, once_in) == 0;
}

static inline bool world_has_trial(const struct world *w)
{
    return w->trial.id != 0 && w->now_ms < w->trial.end_ms && w->trial.base == w->tree;
}

static inline uint64_t world_ttl_s(const struct world *w, const struct host *h)
{
    return REPORT_TTL_S - (w->now_ms - h->stored_ms) / 1000;
}

static inline void world_write(struct world *w, int change)
{
    w->tree = change;
    w->changes[change].is_written = true;
    w->index++;
}

void host_tick(struct world *w, struct host *h);
void host_signal(struct world *w, struct host *h, bool stops);
void host_kill(struct world *w, struct host *h);
void host_fini(struct host *h);

void pusher_start(struct world *w, int change);
void pusher_tick(struct world *w);
void pusher_kill(struct world *w);
