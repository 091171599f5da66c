/* The steps of one round, and what its result makes of the files: see machine.h. */
#include "base/num.h"
#include "cli/machine/machine_priv.h"

void machine_cancel(struct machine *m, enum machine_subject subject)
{
    m->tasks[subject] = (struct machine_task){.due_ms = MACHINE_NEVER};
}

uint64_t machine_next_pause_ms(uint64_t pause_ms, uint64_t least_ms)
{
    return num_max(num_min(2 * pause_ms, MACHINE_RETRY_MAX_MS),
                   num_max(least_ms, MACHINE_RETRY_MIN_MS));
}

void machine_retry_later(struct machine *m, enum machine_subject subject, uint64_t now_ms)
{
    struct machine_task *task = &m->tasks[subject];
    uint64_t least_ms = subject == SUBJECT_WAY_BACK ? 0 : m->rules.interval_ms;

    task->pause_ms = machine_next_pause_ms(task->pause_ms, least_ms);
    task->due_ms = m->rules.watches && !m->is_stopping ? now_ms + task->pause_ms : MACHINE_NEVER;
}

void machine_begin_bake(struct machine *m, uint64_t now_ms)
{
    m->observes = OBSERVE_BAKE;
    m->has_failed_bake = false;
    m->bake = bake_begin(now_ms + m->rules.grace_ms, m->rules.bake_ms);
}

void machine_begin_recovery(struct machine *m, uint64_t now_ms)
{
    if (m->rules.has_health && (m->memory.rejected.verdict == VERDICT_PENDING ||
                                m->memory.trial.step == REPORT_STEP_FAILED)) {
        machine_begin_bake(m, now_ms);
        m->observes = OBSERVE_RECOVERY;
    }
}

void machine_abandon_files(struct machine *m, bool tries_newest)
{
    m->observes = OBSERVE_NOTHING;
    m->is_probing = false;
    m->memory.standing = m->has_way_back ? STANDING_BAD : STANDING_UNOBSERVED;
    machine_cancel(m, SUBJECT_SAVE);
    if (tries_newest)
        m->tasks[SUBJECT_NEWEST].due_ms = 0;
    if (m->has_way_back)
        m->tasks[SUBJECT_WAY_BACK].due_ms = tries_newest ? 1 : 0;
}

void machine_fail_trial(struct machine *m, const char *why)
{
    m->memory.trial.step = REPORT_STEP_FAILED;
    err_set(&m->memory.trial.why, ERR_USAGE, "%s", why);
    machine_cancel(m, SUBJECT_TRIAL);
    if (m->round.subject == SUBJECT_TRIAL)
        m->round.step = ROUND_NONE;
    if (m->memory.standing == STANDING_TRIAL)
        machine_abandon_files(m, false);
}

/* ---- beginning ---- */

static bool is_allowed(const struct machine *m, enum machine_subject subject)
{
    enum machine_standing standing = m->memory.standing;
    bool recovers = m->observes == OBSERVE_RECOVERY;

    if (subject == SUBJECT_WAY_BACK)
        return true;
    if (subject == SUBJECT_SAVE)
        return standing == STANDING_PROVEN && !m->is_edited;
    if (m->is_stopping || m->newest.version == 0 || m->inputs == INPUTS_REQUESTED)
        return false;
    if (subject == SUBJECT_NEWEST)
        return standing != STANDING_TRIAL && !recovers && !machine_is_blocked(m);
    if (subject == SUBJECT_TRIAL)
        return standing != STANDING_BAD && !recovers;
    /* If the same inputs have failed, a local template is to blame. Rendering would use it. */
    return standing != STANDING_BAD && (m->memory.rejected.verdict == VERDICT_NONE ||
                                        m->memory.rejected.version != m->memory.version);
}

uint64_t machine_round_due_ms(const struct machine *m, enum machine_subject subject)
{
    uint64_t due_ms = m->tasks[subject].due_ms;

    /* Retries wait for a run of CMD. Otherwise they could keep a bake from ever failing. */
    if (m->round.step != ROUND_NONE || !is_allowed(m, subject) || (m->is_probing && due_ms > 0))
        return MACHINE_NEVER;
    return due_ms;
}

void machine_round_begin(struct machine *m, enum machine_subject subject)
{
    m->round.subject = subject;
    m->round.step = subject == SUBJECT_SAVE ? ROUND_SAVE : ROUND_RENDER;
    m->round.before = m->memory.standing;
    m->round.compares =
        subject == SUBJECT_TRIAL || (subject == SUBJECT_NEWEST && m->rules.has_health);
    m->round.differs = m->round.was_unhealthy = false;
    m->tasks[subject].has_rendered = false;
    m->is_probing = false;
}

/* ---- ending ---- */

static void answer_trial(struct machine *m, enum report_step step)
{
    m->memory.trial.id = m->newest.trial_id;
    m->memory.trial.step = step;
    m->memory.trial.why = step == REPORT_STEP_UNHEALTHY ? m->health : (struct err){0};
    m->round.step = step == REPORT_STEP_TRYING ? ROUND_CONFIRM : ROUND_NONE;
    machine_cancel(m, SUBJECT_TRIAL);
}

static void fail_round(struct machine *m, const struct machine_event *event, uint64_t now_ms)
{
    enum machine_subject subject = m->round.subject;

    m->round.step = ROUND_NONE;
    if (subject == SUBJECT_TRIAL) {
        m->memory.trial.id = m->newest.trial_id;
        machine_fail_trial(m, event->why->text);
        return;
    }
    m->tasks[subject].failure = (struct machine_failure){event->status, *event->why};
    machine_retry_later(m, subject, now_ms);
}

static void after_way_back(struct machine *m, uint64_t now_ms)
{
    m->memory.standing = m->rules.has_health ? STANDING_PROVEN : STANDING_UNOBSERVED;
    m->memory.version = m->way_back_version;
    m->memory.index = 0;
    m->has_way_back = m->rules.has_health;
    /* The saved files may be older than the inputs. */
    if (m->tasks[SUBJECT_NEWEST].failure.status == EXIT_FINE)
        m->tasks[SUBJECT_NEWEST].due_ms = 0;
    if (m->rules.has_live && m->rules.has_health)
        m->tasks[SUBJECT_LIVE].due_ms = 0;
    machine_begin_recovery(m, now_ms);
}

static void after_newest(struct machine *m, bool has_changed, uint64_t now_ms)
{
    enum machine_standing before = m->round.before;

    m->memory.version = m->newest.version;
    m->memory.index = m->newest.index;
    m->memory.rejected.verdict = VERDICT_NONE;
    if (!m->rules.has_health) {
        m->memory.standing = STANDING_UNOBSERVED;
        m->has_way_back = false;
    } else if (has_changed || before == STANDING_UNOBSERVED || before == STANDING_BAD) {
        m->memory.standing = m->round.was_unhealthy ? STANDING_KEPT : STANDING_BAKING;
        machine_begin_bake(m, now_ms);
    }
}

static void after_trial(struct machine *m, bool has_changed, uint64_t now_ms)
{
    m->memory.standing = STANDING_TRIAL;
    m->memory.version = m->newest.trial_version;
    if (!m->rules.has_health) {
        m->memory.trial.step = REPORT_STEP_PASSED;
    } else if (has_changed || m->round.before != STANDING_TRIAL) {
        m->memory.trial.step = REPORT_STEP_TRYING;
        machine_begin_bake(m, now_ms);
    }
}

static void after_failed_reload(struct machine *m)
{
    if (m->round.subject == SUBJECT_TRIAL) {
        m->memory.standing = STANDING_TRIAL; /* the failure of the trial abandons it */
    } else if (m->round.subject == SUBJECT_NEWEST) {
        m->memory.version = m->newest.version;
        m->has_way_back = m->has_way_back && m->rules.has_health;
        machine_cancel(m, SUBJECT_WAY_BACK);
        machine_abandon_files(m, false);
    }
}

static void after_delivery(struct machine *m, const struct machine_event *event, uint64_t now_ms)
{
    enum machine_subject subject = m->round.subject;
    uint64_t pause_ms = m->tasks[subject].pause_ms;
    bool has_changed = event->outcome == OUTCOME_CHANGED;

    m->memory.standing = m->round.before;
    if (event->outcome == OUTCOME_RELOAD_FAILED)
        after_failed_reload(m);
    if (event->outcome == OUTCOME_RELOAD_FAILED || event->outcome == OUTCOME_FAILED) {
        fail_round(m, event, now_ms);
        return;
    }
    m->round.step = ROUND_NONE;
    m->is_edited = false;
    machine_cancel(m, subject);
    machine_cancel(m, SUBJECT_LIVE);
    machine_cancel(m, SUBJECT_WAY_BACK);
    if (subject == SUBJECT_WAY_BACK) {
        after_way_back(m, now_ms);
        return;
    }
    if (subject == SUBJECT_NEWEST)
        after_newest(m, has_changed, now_ms);
    else if (subject == SUBJECT_TRIAL)
        after_trial(m, has_changed, now_ms);
    machine_cancel(m, SUBJECT_SAVE);
    if (m->memory.standing == STANDING_PROVEN)
        m->tasks[SUBJECT_SAVE].due_ms = 0;
    else if (subject == SUBJECT_NEWEST && m->rules.has_health)
        m->tasks[subject].pause_ms = pause_ms; /* it has not succeeded before the bake has */
}

/* ---- the steps before the delivery ---- */

static void prepare_delivery(struct machine *m)
{
    bool is_risky = m->round.compares && m->round.differs;

    m->round.before = m->memory.standing; /* a bake may have ended during the round */
    if (is_risky && !m->has_way_back && !m->round.was_unhealthy) {
        m->round.step = ROUND_SAVE;
        return;
    }
    if (is_risky && m->has_way_back)
        m->memory.standing = STANDING_BAD;
    m->round.step = ROUND_DELIVER;
}

static void after_rendering(struct machine *m, enum machine_outcome outcome)
{
    enum machine_standing standing = m->memory.standing;
    enum machine_subject subject = m->round.subject;
    bool begins_trial = subject == SUBJECT_TRIAL && standing != STANDING_TRIAL;
    /* Then a failure of CMD says nothing about the way back, which was healthy. */
    bool is_unproven = m->has_way_back && (standing == STANDING_BAKING || standing == STANDING_BAD);

    m->tasks[subject].has_rendered = true;
    m->round.differs = outcome == OUTCOME_CHANGED;
    if (outcome == OUTCOME_MISSING) {
        m->round.step = ROUND_NONE;
        machine_cancel(m, subject);
    } else if (begins_trial && !m->round.differs) {
        answer_trial(m, REPORT_STEP_SAME);
    } else if (begins_trial && !m->rules.has_health) {
        answer_trial(m, REPORT_STEP_TRYING);
    } else if (begins_trial || (subject == SUBJECT_NEWEST && m->rules.has_health &&
                                m->round.differs && !is_unproven)) {
        m->round.step = ROUND_PROBE;
    } else {
        prepare_delivery(m);
    }
}

static void after_probe(struct machine *m, bool has_passed, uint64_t now_ms)
{
    m->round.was_unhealthy = !has_passed;
    if (m->round.subject == SUBJECT_TRIAL) {
        answer_trial(m, has_passed ? REPORT_STEP_TRYING : REPORT_STEP_UNHEALTHY);
    } else if (!has_passed && machine_has_verdict(m, VERDICT_SUSPECT)) {
        m->round.step = ROUND_NONE;
        machine_retry_later(m, SUBJECT_NEWEST, now_ms);
    } else {
        prepare_delivery(m);
    }
}

static void after_saving(struct machine *m)
{
    m->has_way_back = true;
    m->way_back_version = m->memory.version;
    if (m->round.subject != SUBJECT_SAVE) {
        prepare_delivery(m);
        return;
    }
    m->round.step = ROUND_NONE;
    machine_cancel(m, SUBJECT_SAVE);
}

static void lose_way_back(struct machine *m)
{
    m->has_way_back = false;
    machine_cancel(m, SUBJECT_WAY_BACK);
    if (m->memory.standing == STANDING_BAD)
        m->memory.standing = STANDING_UNOBSERVED;
    if (m->round.subject != SUBJECT_WAY_BACK)
        return;
    m->round.step = ROUND_NONE;
    m->memory.rejected.verdict = VERDICT_NONE; /* nothing else can be delivered */
    m->tasks[SUBJECT_NEWEST].due_ms = 0;
}

void machine_round_advance(struct machine *m, const struct machine_event *event, uint64_t now_ms)
{
    bool has_failed = event->outcome == OUTCOME_FAILED;

    if (event->lacks_way_back)
        lose_way_back(m);
    if (m->round.step == ROUND_NONE)
        return;
    if (m->round.step == ROUND_DELIVER)
        after_delivery(m, event, now_ms);
    else if (m->round.step == ROUND_PROBE)
        after_probe(m, !has_failed, now_ms);
    else if (m->round.step == ROUND_CONFIRM)
        prepare_delivery(m);
    else if (has_failed)
        fail_round(m, event, now_ms);
    else if (m->round.step == ROUND_RENDER)
        after_rendering(m, event->outcome);
    else
        after_saving(m);
}
