/* The rules of --lock: when the files may change, and when the machine wants the lock. Pure.
 *
 *             a round is deferred        CMD passes          it holds the lock
 *        idle ─────────────────► testing ────────► waiting ───────────────────► keeping
 *          ▲                        │                 │                            │
 *          └────────────────────────┴─────────────────┘                            │
 *          ▲   CMD fails three times in a row, or the files can stay               │
 *          └───────────────────────────────────────────────────────────────────────┘
 *              the version is judged, and CMD passes; without CMD, the grace is over
 *
 * A machine that has never had files needs no lock.
 *
 * A machine whose service is down changes its files without the lock. To find out whether the
 * service is down, CMD runs once a second. Failures count once the service has had its start time.
 * A failure that begins during the wait must also last RESTART_LOCK_OUTAGE_MS. Otherwise a short
 * outage of a database would restart all waiting machines together.
 *
 * A new version may be a fix, and the last machine that serves should not restart for it first. So
 * a machine that serves asks only after RESTART_LOCK_HEAD_START_MS. An unhealthy one asks at once,
 * and any other when it finds its service down; three quick failures fit into the head start. Those
 * requests are brief, because a broken machine must not hold up the others: they end if the lock is
 * taken, and otherwise after one attempt. push and rollout wait for that attempt, and do not treat
 * the machine as a failed holder of the lock. A machine that already holds the lock does not wait.
 *
 * A holder must give the lock back some time. So once it has reloaded, new live data wait until it
 * has the lock again. New versions wait after RESTART_LOCK_RELOADS_MAX reloads, unless the service
 * fails. A holder that loses the lock asks for it again, but may go back without it. So may a
 * canary that is stopped or has lost the servers.
 *
 * A pull that is stopped while keeping leaves the lock to the next one. That pull starts idle, and
 * goes to keeping if the servers confirm that the lock with this number still exists. */
#pragma once

#include "deliver/machine/choice.h"
#include "deliver/machine/health_verdict.h"

#define RESTART_LOCK_RELOADS_MAX   3
#define RESTART_LOCK_OUTAGE_MS     10000
#define RESTART_LOCK_HEAD_START_MS 3000

enum restart_lock_state {
    RESTART_LOCK_IDLE,
    RESTART_LOCK_TESTING,
    RESTART_LOCK_WAITING,
    RESTART_LOCK_KEEPING
};

struct restart_lock_change {
    bool is_minor; /* live data, or a repair */
    bool is_new;   /* a trial, or the first attempt at a version */
    bool replaces_bad_files;
    bool finds_unhealthy; /* the machine is unhealthy before the change */
};

struct restart_lock {
    enum restart_lock_state state;
    enum choice deferred;              /* what the last round could not deliver, or CHOICE_NONE */
    struct restart_lock_change change; /* the last one that asked to enter */
    bool may_be_fix;                   /* it is a new version, and has not entered yet */
    uint64_t request;                  /* counts the times that it has asked for the lock */
    struct machine_lock lock;
    bool is_taking_over;   /* `lock` is that of the last pull, and may have expired */
    bool is_held, is_busy; /* by this machine; by another one */
    bool is_waived;        /* bad files are replaced without the lock */
    unsigned reloads;      /* since it asked for the lock */
    unsigned failures;     /* of CMD, in a row */
    uint64_t since_ms;     /* when the testing began */
    uint64_t ask_ms;       /* a pass from then on ends the testing */
    uint64_t down_ms;      /* the service does not count as down before */
    uint64_t run_ms;       /* of the next run of CMD */
    uint64_t started_ms;   /* failures count from then on */
    uint64_t up_ms;        /* when the service counts as up; MACHINE_NEVER: not known yet */
};

/* Names the current wish for the lock, or is 0. A new number means that the lock must be given
 * back, and taken again after those who wait. */
static inline uint64_t restart_lock_request(const struct restart_lock *l)
{
    return l->state == RESTART_LOCK_WAITING || l->state == RESTART_LOCK_KEEPING || l->is_taking_over
               ? l->request
               : 0;
}

/* The lock that the next pull would take over. */
static inline struct machine_lock restart_lock_kept_lock(const struct restart_lock *l)
{
    return l->state == RESTART_LOCK_KEEPING || l->is_taking_over ? l->lock
                                                                 : (struct machine_lock){0};
}

static inline bool restart_lock_is_waiting(const struct restart_lock *l)
{
    return l->state == RESTART_LOCK_TESTING || l->state == RESTART_LOCK_WAITING;
}

void restart_lock_start(struct restart_lock *l, const struct machine_rules *rules,
                        struct machine_lock kept);
/* Returns true if the change may be made now. */
bool restart_lock_enter(struct restart_lock *l, struct restart_lock_change change);
/* A round has ended because restart_lock_enter has refused this choice. */
void restart_lock_defer(struct restart_lock *l, const struct machine_rules *rules,
                        enum choice choice, uint64_t now_ms);
/* Call it between rounds. `is_judging` means that a version has neither passed nor been refused.
 * Returns true if the deferred round is due. */
bool restart_lock_conclude(struct restart_lock *l, bool is_judging, uint64_t now_ms);

/* The machine holds the lock with this number. */
void restart_lock_take_lock(struct restart_lock *l, const struct machine_rules *rules,
                            const struct saved_state *saved, uint64_t number, uint64_t now_ms);
/* It does not hold the lock. `is_busy` means that somebody else does. */
void restart_lock_miss_lock(struct restart_lock *l, bool is_busy);
void restart_lock_take_delivery(struct restart_lock *l);
void restart_lock_take_reload(struct restart_lock *l, const struct machine_rules *rules,
                              const struct saved_state *saved, uint64_t now_ms);
void restart_lock_count_run(struct restart_lock *l, bool has_passed, uint64_t began_ms);

/* When a run of CMD is due, and when restart_lock_conclude is. */
uint64_t restart_lock_run_ms(const struct restart_lock *l, const struct machine_rules *rules);
uint64_t restart_lock_deadline_ms(const struct restart_lock *l);
