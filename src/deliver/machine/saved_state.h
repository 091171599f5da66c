/* What a machine is told by its options, and what it remembers over a restart.
 *
 * A version is the inputs that are not live. Here it is their hash, which is never 0. A version is
 * proven once it has passed a whole bake on this machine. CMD is the health command.
 *
 * The numbers of the enums are stored on disk. Never change or reuse one. */
#pragma once

#include "base/err.h"
#include "deliver/report/report.h"

#define MACHINE_NEVER UINT64_MAX

struct machine_rules {
    bool watches, reports, has_health, has_live, has_lock, checks_in_place;
    uint64_t interval_ms, grace_ms, bake_ms, heartbeat_ms;
    uint64_t lock_wait_ms; /* 0: for ever */
    uint64_t options; /* a hash of those that make, check, reload or judge the files; never 0 */
};

/* What the files in place are. */
enum machine_standing {
    STANDING_UNOBSERVED = 0, /* there is no --health, or no round has seen them yet */
    STANDING_PROVEN = 1,     /* they are the way back */
    STANDING_BAKING = 2,
    STANDING_TRIAL = 4,
    STANDING_BAD = 5, /* they must not stay: they have failed, are missing, or were never loaded */
};

enum machine_way_back {
    WAY_BACK_NONE = 0,
    WAY_BACK_PROVEN = 1,    /* a proven version, or else files that CMD has passed with */
    WAY_BACK_FOR_TRIAL = 2, /* whatever a trial has replaced; it ends with the trial */
};

/* See health_verdict.h. */
enum machine_verdict {
    VERDICT_NONE = 0,
    VERDICT_FAILED = 1, /* the proven version has its shift, if there is one */
    VERDICT_REFUSED = 3,
    VERDICT_AGAIN = 4, /* the newest version has its shift, or its second attempt */
};

/* The lock of --lock: see restart_lock.h. */
struct machine_lock {
    uint64_t number; /* of the lease; 0: none, or it belongs to a `copse lock` around pull */
    bool is_brief;   /* a machine that is down has asked for it, for one attempt */
};

struct saved_state {
    enum machine_standing standing;
    uint64_t version, index; /* of the files in place; 0: unknown */
    enum machine_way_back way_back;
    bool was_unhealthy;   /* CMD failed just before the last change */
    uint64_t options;     /* as in the rules, for the next two; 0: unknown */
    uint64_t fails_since; /* as in the report */
    /* What the proven version last needed to pass after a reload, with the grace; 0: unknown. */
    uint64_t start_ms;
    struct machine_lock lock;

    /* The newest version, if it has failed a bake or a reload. */
    struct {
        enum machine_verdict verdict;
        uint64_t version, index;
        uint64_t shifts; /* failed shifts of the proven version since its last whole bake */
        struct err why;
    } suspect;
    /* The last version that has failed its check in place, or 0. */
    struct {
        uint64_t version;
        struct err why;
    } unchecked;
    struct {
        uint64_t id; /* of the last trial; 0: none */
        enum report_step step;
        bool was_unhealthy;
        struct err why;
    } trial;
};

/* Whether both versions have failed, and neither has passed a bake since. */
static inline bool machine_alternates(const struct saved_state *saved)
{
    return saved->suspect.verdict != VERDICT_NONE && saved->suspect.shifts > 0;
}

/* Whether the newest version has failed, and made way for the proven one. */
static inline bool machine_is_proven_shift(const struct saved_state *saved)
{
    return saved->suspect.verdict == VERDICT_FAILED && saved->way_back == WAY_BACK_PROVEN;
}

/* Whether the machine has begun its last trial, and has neither failed it nor left it. */
static inline bool machine_has_open_trial(const struct saved_state *saved)
{
    return saved->trial.step == REPORT_STEP_TRYING || saved->trial.step == REPORT_STEP_PASSED;
}
