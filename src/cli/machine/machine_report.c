/* What the machine says of itself: see machine.h. */
#include "cli/machine/machine_priv.h"

static const char *const verdicts[] = {
    [VERDICT_PENDING] = "going back",
    [VERDICT_SUSPECT] =
        "it fails on the old files, too, so the change is tried again once it passes",
    [VERDICT_REFUSED] = "went back, and refuses this change until an input changes or SIGHUP comes",
};

static struct machine_failure failure(enum exit_status status, const char *what, const char *so)
{
    struct machine_failure f = {.status = status};

    err_set(&f.why, ERR_USAGE, "%s; %s", what, so);
    return f;
}

/* The gravest first. */
static struct machine_failure local_problem(const struct machine *m)
{
    const struct machine_failure *back = &m->tasks[SUBJECT_WAY_BACK].failure;
    enum machine_verdict verdict = m->memory.rejected.verdict;

    if (back->status != EXIT_FINE && m->tasks[SUBJECT_NEWEST].failure.status == EXIT_FINE)
        return failure(back->status, back->why.text, "cannot go back");
    for (int subject = SUBJECT_SAVE; subject < SUBJECT_COUNT; subject++) {
        if (m->tasks[subject].failure.status != EXIT_FINE)
            return m->tasks[subject].failure;
    }
    if (verdict != VERDICT_NONE)
        return failure(EXIT_COMMAND, m->memory.rejected.why.text, verdicts[verdict]);
    if (m->memory.standing == STANDING_KEPT && m->has_failed_bake)
        return failure(EXIT_COMMAND, m->health.text,
                       "going back would not help, so the files stay, and must still pass a bake");
    if (m->is_edited)
        return failure(EXIT_ARGUMENTS, "changed by hand", "the next round repairs it");
    return (struct machine_failure){0};
}

struct machine_failure machine_problem(const struct machine *m)
{
    return m->read_failure.status != EXIT_FINE ? m->read_failure : local_problem(m);
}

static enum report_state judge(const struct machine *m, bool has_problem)
{
    if (m->is_stopping)
        return m->rules.watches ? REPORT_GONE : REPORT_FAILED;
    if (machine_is_trying(m) || m->memory.trial.step == REPORT_STEP_FAILED)
        return REPORT_TRYING;
    if (has_problem) {
        struct machine unedited = *m;

        unedited.is_edited = false;
        return machine_problem(&unedited).status == EXIT_FINE ? REPORT_EDITED : REPORT_FAILED;
    }
    return machine_is_settled(m) ? REPORT_CURRENT : REPORT_BAKING;
}

bool machine_report(const struct machine *m, struct report *out, struct err *error)
{
    /* An outage is over by the time that a report arrives. */
    bool is_refused =
        m->read_failure.status != EXIT_FINE && m->read_failure.status != EXIT_CONNECTION;
    struct machine_failure problem = is_refused ? m->read_failure : local_problem(m);

    *error = problem.why;
    if (m->is_stopping)
        err_set(error, ERR_USAGE, "pull was stopped");
    *out = (struct report){
        .index = m->index,
        .error = error->text,
        .state = judge(m, problem.status != EXIT_FINE),
        .has_health = m->rules.has_health,
        .heartbeat_ms = m->rules.watches ? m->rules.heartbeat_ms : 0,
        .read = m->newest.index,
        .refused = machine_has_verdict(m, VERDICT_REFUSED) ? m->memory.rejected.index : 0,
    };
    if (m->memory.trial.step != REPORT_STEP_NONE)
        out->trial = (struct report_trial){m->memory.trial.id, m->memory.trial.step,
                                           m->memory.trial.why.text};
    /* A report can arrive late, when going back has mended the network that the change had cut. So
     * a pass counts only once the servers have answered with the change in place. */
    if (out->trial.step == REPORT_STEP_PASSED && m->trial_contact_ms <= m->trial_passed_ms)
        out->trial.step = REPORT_STEP_TRYING;
    /* The run of CMD before a change is no bake: the files are still those of the last report. */
    if (out->state == REPORT_BAKING && m->round.step == ROUND_PROBE)
        return false;
    return m->newest.version != 0 || is_refused;
}
