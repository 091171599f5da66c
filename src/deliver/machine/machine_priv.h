/* What the files of the machine's rules share. */
#pragma once

#include "deliver/machine/machine.h"

/* Whether the machine is in a trial that lasts, as far as it knows. */
static inline bool machine_is_trying(const struct machine *m)
{
    return machine_has_open_trial(&m->saved) &&
           (m->newest.version == 0 || m->newest.trial_id == m->saved.trial.id);
}

static inline bool machine_has_failed_round(const struct machine *m)
{
    return m->newest_failure.status != EXIT_FINE || m->other_failure.status != EXIT_FINE;
}

/* The last round could not replace files that must not stay. */
static inline bool machine_is_stuck(const struct machine *m)
{
    return m->saved.standing == STANDING_BAD && machine_has_failed_round(m);
}

/* ---- machine_round.c ---- */

/* Makes a round due that does not wait for a run of CMD. */
void machine_hurry(struct machine *m);
/* For the outcome of a delivery or an inspection. */
void machine_note_added(struct machine *m, const struct machine_event *event);
/* The files in place must not stay. */
void machine_abandon_files(struct machine *m, uint64_t now_ms);
void machine_fail_trial(struct machine *m, const char *why, uint64_t now_ms);
void machine_become_ready(struct machine *m, bool has_checked, uint64_t now_ms);

/* Whether a failure is to be repeated. The first one starts the time. */
bool machine_has_patience(struct machine *m, uint64_t patience_ms, uint64_t now_ms);

void machine_round_begin(struct machine *m, uint64_t now_ms);
/* Takes the first allowed choice from `first` on, or ends the round. */
void machine_round_go_on(struct machine *m, enum choice first, uint64_t now_ms);
/* Plans a retry if something has failed. */
void machine_round_end(struct machine *m, uint64_t now_ms);
/* Ends the round, because it must wait for the restart lock. */
void machine_round_defer(struct machine *m, uint64_t now_ms);
/* Drops the round without a failure. */
void machine_round_postpone(struct machine *m, uint64_t due_ms);
/* Drops a round that waits for CMD or for the servers. Another one is due at once. */
void machine_round_cancel(struct machine *m);

/* ---- machine_steps.c ---- */

/* Takes the result of the round's current step. */
void machine_round_advance(struct machine *m, const struct machine_event *event, uint64_t now_ms);

/* ---- machine_report.c ---- */

/* Whether the machine is failed. */
bool machine_has_failed(const struct machine *m);
/* Whether the machine is failed or unhealthy. */
bool machine_is_failing(const struct machine *m);
