/* A simulated fleet. The rules of the machines and of the pusher are the real ones. Servers, disks,
 * services and time are models, and all chance comes from one seed. */
#pragma once

#include "deliver/machine/machine.h"
#include "deliver/push/canary.h"
#include "test.h"

#include <inttypes.h>

#define HOSTS_MAX    6
#define CHANGES_MAX  256
#define TICK_MS      100
#define HEARTBEAT_MS UINT64_C(6000) /* three of them outlast a trial without the servers */
#define DIES_MS      UINT64_C(2000)
#define LOCK_TTL_MS  UINT64_C(10000)
#define EDITED       (-1)

#define WORLD_ASSERT(w, condition)                                                                 \
    do {                                                                                           \
        if (!(condition))                                                                          \
            ck_abort_msg("FLEET_SEED=%" PRIu64 ", at %" PRIu64 " ms: %s", (w)->seed, (w)->now_ms,  \
                         #condition);                                                              \
    } while (0)

enum flaw {
    FLAW_NONE,
    FLAW_RENDER,
    FLAW_CHECK,
    FLAW_RELOAD,
    FLAW_HEALTH,
    FLAW_DIES,    /* the service passes at first, and dies DIES_MS after the grace */
    FLAW_NETWORK, /* it passes, but cuts the machine off. Only trials have it */
};

/* A state of the inputs that are not live. Its position is its version; 0 is none. */
struct change {
    int text; /* the change that first rendered to these files */
    int side; /* the last change of a second file, which people edit by hand; never 0 */
    enum flaw flaw;
    bool is_written;
    unsigned reached, baked; /* a bit for each host that has had its files; for a whole bake */
};

struct files {
    int text; /* 0: there are none */
    uint64_t live;
    int local; /* the edition of the host's local template */
};

/* The way back or the candidate. Its inputs are the text and the live data of its files. */
struct record {
    bool exists;
    uint64_t version;
    struct files files;
};

struct service {
    /* Its nature. */
    uint64_t start_ms; /* it does not answer for this long after a reload or a boot */
    uint64_t run_ms;   /* that CMD takes */
    int needs_text;    /* it is unhealthy with any earlier one, as after a new password */

    struct files loaded;
    uint64_t loaded_ms; /* when it got this text */
    uint64_t up_ms;     /* MACHINE_NEVER: it waits at boot until pull is ready */
    uint64_t sick_until_ms, reload_fails_until_ms;
    unsigned blips; /* the next runs of CMD that fail */
};

/* What the invariants have seen of a host. */
struct ledger {
    uint64_t seen_live;
    int proven_text;    /* the last one that has passed a bake */
    uint64_t passed_ms; /* the first pass with the loaded files; MACHINE_NEVER: none */
    bool has_just_passed, has_tried_proven;
    uint64_t version;        /* the last written one that was loaded */
    unsigned loads, excuses; /* of that version; events that may cost one more load each */
    uint64_t false_ms;       /* for how long it has been `current` without being so */
    uint64_t sick_ms;        /* for how long it has been `current` while CMD would fail */
    uint64_t hidden_ms;      /* for how long it has been `current` with an edit or an added file */
    int owed_edit;           /* an edit that must be in place whenever its key is; or 0 */
    uint64_t stale_ms;       /* for how long it has run on a trial that is over */
    uint64_t down_ms;        /* in all */
    unsigned runs, checks, reloads;
    struct buf history; /* the texts that were loaded: "1 2 1" */
};

struct host {
    struct machine_rules rules;
    uint64_t dead_until_ms, paused_until_ms, cut_until_ms, busy_until_ms, full_until_ms;
    bool may_refuse_good; /* its health or its reload has failed for reasons of its own */
    bool has_lost_state;  /* so it may not know that its files are those of a trial */
    bool is_booting;
    bool dies_after_record; /* once */
    int local;              /* odd editions of the template fail the health check */
    struct service service;
    struct ledger ledger;

    /* On disk. */
    struct files files;
    struct record way_back, candidate;
    struct saved_state saved;
    uint64_t kept_live, index;
    bool is_reload_due;
    int edit, saved_edit; /* of the second file: the `side` that it was made on; or 0 */
    bool is_released;     /* SIGHUP has come since that edit */
    bool has_added;       /* a file that pull has not written */

    /* The process. */
    bool is_running;
    struct machine machine;
    struct files rendered, delivered;
    uint64_t probe_end_ms;
    struct buf report;
    uint64_t trying_id, offer_id, seen_index, read_ms, ask_ms;
    bool is_stored, is_heartbeat_due, must_read;
    uint64_t lock_request, lock_asked_ms, lock_renewed_ms;
    uint64_t lock_number; /* of its lease, or 0 */
    bool takes_over, may_not_lock;

    /* On the servers. */
    struct buf stored;
    struct report parsed;
    uint64_t stored_ms;
};

struct world {
    uint64_t seed, random, now_ms;
    bool has_faults, has_edits;
    FILE *trace;

    struct change changes[CHANGES_MAX];
    int changes_count, tree;
    uint64_t live, index, down_until_ms;
    uint64_t trial_live;   /* if a trial changes the live data; else 0 */
    uint64_t retired_live; /* the check refuses live data before it, as their backends are gone */
    struct {
        uint64_t id, end_ms;
        int base, change;
        unsigned chosen;
    } trial;

    struct {
        const struct host *holder; /* NULL with a later `end_ms`: another client */
        uint64_t number, end_ms;
    } lock;
    unsigned least_serving; /* at each tick, so many services run, whatever their database does */
    bool has_only_changes;  /* and restarts of pull; nothing else goes wrong */
    bool must_stay_up;      /* so, once all machines serve, the lock leaves at most one down */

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

static inline unsigned world_bit(const struct world *w, const struct host *h)
{
    return 1U << (h - w->hosts);
}

static inline enum flaw world_flaw(const struct world *w, struct files files)
{
    return files.text > 0 ? w->changes[files.text].flaw : FLAW_NONE;
}

static inline int world_side(const struct world *w, struct files files)
{
    return files.text > 0 ? w->changes[files.text].side : 0;
}

/* Whether only the health check can show it. */
static inline bool flaw_needs_health(enum flaw flaw)
{
    return flaw == FLAW_HEALTH || flaw == FLAW_DIES;
}

static inline bool files_are_equal(struct files a, struct files b)
{
    return a.text == b.text && a.live == b.live && a.local == b.local;
}

static inline int world_make_change(struct world *w, enum flaw flaw)
{
    int change = ++w->changes_count;

    WORLD_ASSERT(w, change < CHANGES_MAX);
    w->changes[change] = (struct change){.text = change, .flaw = flaw};
    w->changes[change].side = w->tree == 0 || change % 2 == 0 ? change : w->changes[w->tree].side;
    return change;
}

/* Advances the time by one tick, and checks the invariants. */
void world_tick(struct world *w);
/* As rollout --change judges, so also beside an edit of the second file, or an added one. */
bool world_seems_current(const struct world *w, const struct host *h);
bool world_has_tree(const struct world *w, const struct host *h);
/* Checks the action that the machine has just returned. */
void world_check_step(struct world *w, struct host *h);
/* Notes that the service has loaded the files in place. */
void world_check_load(struct world *w, struct host *h);

/* Whether its service would be healthy if the database answered. */
bool host_serves(const struct world *w, const struct host *h);
bool host_is_healthy(const struct world *w, const struct host *h);
/* Switches it off for `off_ms`. At boot, its service waits until pull is ready. */
void host_reboot(struct world *w, struct host *h, uint64_t off_ms);
/* Somebody edits the second file by hand. */
void host_edit(struct world *w, struct host *h);
/* The edit is gone for a reason that is not the fault of pull. */
void host_lose_edit(struct host *h);
void host_tick(struct world *w, struct host *h);
void host_signal(struct world *w, struct host *h, bool stops);
void host_kill(struct world *w, struct host *h);
void host_fini(struct host *h);

void pusher_start(struct world *w, int change);
void pusher_tick(struct world *w);
void pusher_kill(struct world *w);
