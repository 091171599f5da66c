/* What the files of the machine's rules share. */
#pragma once

#include "cli/machine/machine.h"

static inline bool machine_is_trying(const struct machine *m)
{
    return m->memory.trial.step == REPORT_STEP_TRYING || m->memory.trial.step == REPORT_STEP_PASSED;
}

/* Whether the newest inputs have this verdict. */
static inline bool machine_has_verdict(const struct machine *m, enum machine_verdict verdict)
{
    return m->memory.rejected.verdict == verdict && m->memory.rejected.version == m->newest.version;
}

static inline bool machine_is_blocked(const struct machine *m)
{
    return machine_has_verdict(m, VERDICT_PENDING) || machine_has_verdict(m, VERDICT_REFUSED);
}

static inline bool machine_is_due(const struct machine *m, enum machine_subject subject)
{
    return m->tasks[subject].due_ms != MACHINE_NEVER;
}

/* ---- machine_round.c ---- */

void machine_cancel(struct machine *m, enum machine_subject subject);
/* Sets the next attempt, with a pause that doubles. */
void machine_retry_later(struct machine *m, enum machine_subject subject, uint64_t now_ms);
void machine_begin_bake(struct machine *m, uint64_t now_ms);
/* The files must give way: to the newest inputs if they are new, else to the way back. */
void machine_abandon_files(struct machine *m, bool tries_newest);
void machine_fail_trial(struct machine *m, const char *why);
/* Waits for CMD to pass on the way back, if a verdict or a trial depends on that. */
void machine_begin_recovery(struct machine *m, uint64_t now_ms);

/* When the round of this subject may begin. */
uint64_t machine_round_due_ms(const struct machine *m, enum machine_subject subject);
void machine_round_begin(struct machine *m, enum machine_subject subject);
/* Takes the result of the round's current step. */
void machine_round_advance(struct machine *m, const struct machine_event *event, uint64_t now_ms);
