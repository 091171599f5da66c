/* The rules of one machine: a function from state and event to state and action. Pure.
 *
 * The files in place have a standing. Without --health they stay unobserved, except in a trial.
 *
 *                 CMD fails before a change                  the bake passes
 *     unobserved ──────────────────────────────► kept ──────────────────────────► proven
 *        │                                                                        ▲ │ ▲
 *        │ a change                               the bake passes                 │ │ │
 *        ├──────────────────────────────► baking ─────────────────────────────────┘ │ │
 *        │                                 ▲  │ ▲               a change            │ │
 *        │                      written    │  │ └───────────────────────────────────┘ │
 *        └──────────► trial ───────────────┘  │ the bake or the reload fails          │
 *         chosen, in    │                     ▼                   the way back        │
 *         any standing  └──────────────────► bad ─────────────────────────────────────┘
 *                        fails, or ends
 *
 * Files change only in rounds, one at a time. A round has a subject, and skips the steps that it
 * does not need:
 *
 *     render ─► probe ─► wait until `trying` is stored ─► save a way back ─► deliver
 *
 * While a round replaces files, their standing on disk is bad. So the next start undoes a delivery
 * that was cut off.
 *
 * The caller performs each action, and calls machine_step with its outcome, until the action is
 * ACTION_WAIT. Then it sends the report, and waits for an event or for machine_deadline_ms. */
#pragma once

#include "base/err.h"
#include "cli/common/session.h"
#include "cli/machine/bake.h"
#include "cli/report/report.h"

#define MACHINE_NEVER            UINT64_MAX
#define MACHINE_RETRY_MIN_MS     1000
#define MACHINE_RETRY_MAX_MS     60000
#define MACHINE_TRIAL_CONTACT_MS 15000 /* without a word of the servers, a trial is over */

struct machine_rules {
    bool watches, has_health, has_live;
    uint64_t interval_ms, grace_ms, bake_ms, heartbeat_ms;
};

/* ---- what survives a restart ---- */

enum machine_standing {
    STANDING_UNOBSERVED,
    STANDING_PROVEN, /* has passed a bake */
    STANDING_BAKING,
    STANDING_KEPT, /* unhealthy, but going back would not help; it bakes until it passes */
    STANDING_TRIAL,
    STANDING_BAD, /* must give way to the way back */
};

enum machine_verdict {
    VERDICT_NONE,
    VERDICT_PENDING, /* the bake has failed; the way back will show why */
    VERDICT_SUSPECT, /* CMD fails on the way back, too */
    VERDICT_REFUSED,
};

/* A version is a hash of the inputs that are not live, and never 0. */
struct machine_memory {
    enum machine_standing standing;
    uint64_t version, index; /* of the files in place; 0: unknown */
    struct {
        enum machine_verdict verdict;
        uint64_t version, index;
        struct err why;
    } rejected;
    struct {
        uint64_t id; /* of the last trial; 0: none */
        enum report_step step;
        struct err why;
    } trial;
};

/* ---- events and actions ---- */

/* One read of the servers. */
struct machine_read {
    uint64_t index, version;
    uint64_t live;                                /* a hash of the live inputs */
    uint64_t trial_id, trial_version, trial_live; /* 0 unless this machine is chosen */
};

enum machine_outcome {
    OUTCOME_SAME,    /* also plain success */
    OUTCOME_CHANGED, /* the files differ, were replaced, or were edited; or a reload is involved */
    OUTCOME_MISSING, /* the destination; or the inputs that SUBJECT_LIVE needs */
    OUTCOME_FAILED,  /* nothing was replaced */
    OUTCOME_RELOAD_FAILED,
};

struct machine_event {
    enum {
        EVENT_TIME, /* only after all other events that are waiting */
        EVENT_DONE, /* the outcome of the last action */
        EVENT_READ, /* only while machine_takes_read */
        EVENT_READ_FAILED,
        EVENT_TRIAL, /* the servers have said which trial is this machine's: read.trial_id */
        EVENT_PROBED,
        EVENT_HANGUP,
        EVENT_STOP,
    } kind;
    enum machine_outcome outcome;
    const struct err *why; /* of a failure */
    enum exit_status status;
    bool lacks_way_back; /* after ACTION_RENDER: the state directory was moved or removed */
    struct machine_read read;
    uint64_t asked_ms;      /* when the servers were asked for the trial */
    bool has_stored_trying; /* before that */
};

enum machine_action {
    ACTION_WAIT,
    ACTION_END,
    ACTION_READ,     /* read the inputs again, although they have not changed */
    ACTION_PROBE,    /* start CMD; EVENT_PROBED follows unless `is_probing` ends first */
    ACTION_REMEMBER, /* store `memory`, and remove the way back unless `has_way_back` */
    ACTION_INSPECT,
    ACTION_RENDER, /* `round.subject`; compare it with the files if `round.compares` */
    ACTION_SAVE,   /* the files in place become the way back */
    ACTION_DELIVER,
};

/* ---- the state ---- */

enum machine_subject {
    SUBJECT_WAY_BACK,
    SUBJECT_SAVE,   /* proven files become the way back */
    SUBJECT_NEWEST, /* the real tree */
    SUBJECT_TRIAL,
    SUBJECT_LIVE, /* the inputs of `memory.version`, with the newest live inputs */
    SUBJECT_COUNT,
};

struct machine_failure {
    enum exit_status status; /* EXIT_FINE: none */
    struct err why;
};

/* Only machine.c and machine_round.c change it. */
struct machine {
    struct machine_rules rules;
    struct machine_memory memory, remembered;
    bool has_way_back;
    uint64_t way_back_version;
    uint64_t index; /* of the last round that has succeeded, with its bake */

    struct machine_read newest; /* the version is 0 before the first read */
    enum { INPUTS_HELD, INPUTS_DROPPED, INPUTS_REQUESTED } inputs; /* by the caller */
    struct machine_failure read_failure;
    uint64_t trial_contact_ms, trial_passed_ms;

    struct machine_task {
        uint64_t due_ms;   /* 0: at once, also during a run of CMD */
        uint64_t pause_ms; /* before the last retry */
        struct machine_failure failure;
        bool has_rendered;
    } tasks[SUBJECT_COUNT];
    struct {
        enum {
            ROUND_NONE,
            ROUND_RENDER,
            ROUND_PROBE,
            ROUND_CONFIRM,
            ROUND_SAVE,
            ROUND_DELIVER
        } step;
        enum machine_subject subject;
        enum machine_standing before;
        bool compares, differs, was_unhealthy;
    } round;

    enum { OBSERVE_NOTHING, OBSERVE_BAKE, OBSERVE_RECOVERY } observes;
    struct bake bake;
    bool is_probing;
    bool has_failed_bake; /* of kept files. Before that they may be the fix, so they only bake */
    struct err health;    /* the last failure of CMD */

    uint64_t inspect_ms;
    bool is_edited, is_stopping;
    enum machine_action action; /* the last one */
};

/* Zero `m`, and set `rules`, `memory`, `index` and the way back first. */
void machine_start(struct machine *m, uint64_t now_ms);
enum machine_action machine_step(struct machine *m, const struct machine_event *event,
                                 uint64_t now_ms);
uint64_t machine_deadline_ms(const struct machine *m);

/* The pause before the next attempt. `pause_ms` was the last one, or 0. */
uint64_t machine_next_pause_ms(uint64_t pause_ms, uint64_t least_ms);

/* A round works on the inputs that it began with. */
static inline bool machine_takes_read(const struct machine *m)
{
    return m->round.step == ROUND_NONE;
}

/* The files are those of the newest inputs, and nothing about them is open. */
bool machine_is_settled(const struct machine *m);
/* What is wrong, for the log and the exit status. */
struct machine_failure machine_problem(const struct machine *m);
/* Fills `out`, except for the keys, the cluster and the stamps. It borrows from `m` and `error`.
 * Returns false while there is nothing to report. */
bool machine_report(const struct machine *m, struct report *out, struct err *error);
