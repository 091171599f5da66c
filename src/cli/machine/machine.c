/* What each event does to the machine, and which action follows: see machine.h. */
#include "base/num.h"
#include "cli/machine/machine_priv.h"

/* ---- the health check ---- */

static void prove(struct machine *m)
{
    m->memory.standing = STANDING_PROVEN;
    m->observes = OBSERVE_NOTHING;
    m->is_probing = false;
    m->inspect_ms = 0; /* files that were edited during the bake must not become the way back */
    m->tasks[SUBJECT_SAVE].due_ms = 0;
}

static void fail_bake(struct machine *m, uint64_t now_ms)
{
    if (machine_is_trying(m)) { /* also one that is still waiting to begin */
        bool is_to_blame = m->memory.standing == STANDING_TRIAL;

        machine_fail_trial(m, m->health.text);
        if (is_to_blame)
            return;
    }
    if (m->memory.standing == STANDING_BAKING && m->has_way_back) {
        m->memory.rejected.verdict = VERDICT_PENDING;
        m->memory.rejected.version = m->memory.version;
        m->memory.rejected.index = m->memory.index;
        m->memory.rejected.why = m->health;
        machine_abandon_files(m, false);
        return;
    }
    m->memory.standing = STANDING_KEPT;
    m->has_failed_bake = true;
    m->bake = bake_begin(now_ms + BAKE_PERIOD_MS, m->rules.bake_ms);
    if (!m->rules.watches)
        m->observes = OBSERVE_NOTHING;
}

static void end_recovery(struct machine *m, bool has_passed, uint64_t now_ms)
{
    m->observes = OBSERVE_NOTHING;
    if (m->memory.rejected.verdict != VERDICT_PENDING)
        return;
    m->memory.rejected.verdict = has_passed ? VERDICT_REFUSED : VERDICT_SUSPECT;
    if (machine_has_verdict(m, VERDICT_SUSPECT))
        machine_retry_later(m, SUBJECT_NEWEST, now_ms);
}

static void take_probe(struct machine *m, const struct machine_event *event, uint64_t now_ms)
{
    bool has_passed = event->outcome != OUTCOME_FAILED;

    m->is_probing = false;
    if (!has_passed)
        m->health = *event->why;
    if (m->round.step == ROUND_PROBE) {
        machine_round_advance(m, event, now_ms);
    } else if (m->observes == OBSERVE_RECOVERY) {
        if (has_passed || m->bake.is_last_run)
            end_recovery(m, has_passed, now_ms);
    } else {
        enum bake_result result = bake_end_run(&m->bake, has_passed);

        if (result == BAKE_FAILED)
            fail_bake(m, now_ms);
        else if (result == BAKE_PASSED && m->memory.standing == STANDING_TRIAL)
            m->memory.trial.step = REPORT_STEP_PASSED;
        else if (result == BAKE_PASSED)
            prove(m);
    }
}

/* ---- the servers ---- */

static void adopt_trial(struct machine *m)
{
    m->memory.index = m->newest.index;
    if (!m->rules.has_health) {
        m->memory.standing = STANDING_UNOBSERVED;
        m->has_way_back = false;
    } else if (m->memory.trial.step == REPORT_STEP_PASSED) {
        prove(m);
    } else {
        m->memory.standing = STANDING_BAKING;
    }
    m->memory.trial.step = REPORT_STEP_NONE;
}

/* `before` is the read before this one. */
static void end_trial(struct machine *m, const struct machine_read *before)
{
    bool has_other_live = before->trial_id != 0 && before->trial_live != before->live &&
                          before->trial_live != m->newest.live;

    if (m->newest.version != m->memory.version || has_other_live) {
        machine_abandon_files(m, m->newest.version != m->way_back_version);
        return;
    }
    adopt_trial(m);
    if (before->version != 0) /* else nobody has compared the files since the start */
        machine_cancel(m, SUBJECT_NEWEST);
}

static void follow_trial(struct machine *m, const struct machine_read *before)
{
    const struct machine_read *read = &m->newest;
    bool is_in_place = m->memory.standing == STANDING_TRIAL;
    bool is_known = read->trial_id == m->memory.trial.id;

    machine_cancel(m, SUBJECT_TRIAL);
    if (is_in_place && !is_known)
        end_trial(m, before);
    if (read->trial_id != 0 && !is_known)
        m->tasks[SUBJECT_TRIAL].due_ms = 0;
    if (is_in_place && is_known &&
        (read->trial_version != m->memory.version || before->version == 0))
        m->tasks[SUBJECT_TRIAL].due_ms = 0;
    if (!is_known && before->version != 0 && read->version != before->version &&
        m->memory.trial.step > REPORT_STEP_FAILED)
        m->memory.trial.step = REPORT_STEP_NONE;
}

static void take_read(struct machine *m, const struct machine_event *event)
{
    const struct machine_read before = m->newest, *read = &event->read;
    struct machine_task *newest = &m->tasks[SUBJECT_NEWEST];
    bool is_new = read->version != before.version;
    bool is_live_new = m->rules.has_live && read->live != before.live;
    bool keeps_inputs = m->rules.has_health || m->memory.standing == STANDING_TRIAL;

    m->newest = *read;
    m->inputs = INPUTS_HELD;
    m->read_failure = (struct machine_failure){0};
    m->trial_contact_ms = event->asked_ms;
    if (is_new)
        machine_cancel(m, SUBJECT_NEWEST);
    if (read->version != m->memory.rejected.version)
        m->memory.rejected.verdict = VERDICT_NONE;

    /* A rendering that failed may have lacked the live inputs, and trying it touches nothing. */
    bool is_only_live = !is_new && is_live_new && keeps_inputs &&
                        (newest->failure.status == EXIT_FINE || newest->has_rendered);
    bool is_only_trial = !is_new && !is_live_new && read->trial_id != before.trial_id;

    if (!is_only_live && !is_only_trial)
        newest->due_ms = is_new ? 0 : 1;
    if (is_live_new && keeps_inputs && (before.version != 0 || read->version != m->memory.version))
        m->tasks[SUBJECT_LIVE].due_ms = 1;
    follow_trial(m, &before);
}

static void take_trial(struct machine *m, const struct machine_event *event, uint64_t now_ms)
{
    bool is_chosen = event->read.trial_id == m->newest.trial_id;

    if (is_chosen)
        m->trial_contact_ms = event->asked_ms;
    if (m->round.step != ROUND_CONFIRM)
        return;
    if (!is_chosen) {
        m->round.step = ROUND_NONE;
    } else if (event->has_stored_trying) {
        m->is_probing = false;
        machine_round_advance(m, event, now_ms);
    }
}

/* ---- other events ---- */

static void take_inspection(struct machine *m, enum machine_outcome outcome, uint64_t now_ms)
{
    m->inspect_ms = m->rules.watches ? now_ms + m->rules.heartbeat_ms : MACHINE_NEVER;
    m->is_edited = outcome != OUTCOME_SAME;
    if (outcome != OUTCOME_MISSING || !m->rules.watches)
        return;
    if (m->memory.standing == STANDING_TRIAL)
        m->tasks[SUBJECT_TRIAL].due_ms = 0;
    else if (m->memory.standing == STANDING_PROVEN && m->has_way_back)
        m->tasks[SUBJECT_WAY_BACK].due_ms = 0;
    else
        m->tasks[SUBJECT_NEWEST].due_ms = 0;
}

static void take_outcome(struct machine *m, const struct machine_event *event, uint64_t now_ms)
{
    switch (m->action) {
    case ACTION_INSPECT:
        take_inspection(m, event->outcome, now_ms);
        break;
    case ACTION_REMEMBER: /* a delivery must not begin if a crash could hide it */
        if (event->outcome == OUTCOME_FAILED && m->round.step == ROUND_DELIVER &&
            m->memory.standing != m->round.before)
            machine_round_advance(m, event, now_ms);
        break;
    case ACTION_RENDER:
    case ACTION_SAVE:
    case ACTION_DELIVER:
        machine_round_advance(m, event, now_ms);
        break;
    case ACTION_WAIT:
    case ACTION_END:
    case ACTION_READ:
    case ACTION_PROBE:
        break;
    }
}

static void stop(struct machine *m)
{
    m->is_stopping = true;
    m->round.step = ROUND_NONE;
    if (machine_is_trying(m) && m->memory.standing != STANDING_BAD)
        machine_fail_trial(m, "pull was stopped");
    if (m->memory.standing == STANDING_BAD)
        m->tasks[SUBJECT_WAY_BACK].due_ms = 0;
}

static uint64_t trial_end_ms(const struct machine *m)
{
    bool needs_contact = m->memory.standing == STANDING_TRIAL || m->round.step == ROUND_CONFIRM;

    return needs_contact ? m->trial_contact_ms + MACHINE_TRIAL_CONTACT_MS : MACHINE_NEVER;
}

static void take_event(struct machine *m, const struct machine_event *event, uint64_t now_ms)
{
    switch (event->kind) {
    case EVENT_TIME:
        if (now_ms >= trial_end_ms(m))
            machine_fail_trial(m, "it has lost the servers");
        break;
    case EVENT_DONE:
        take_outcome(m, event, now_ms);
        break;
    case EVENT_READ:
        take_read(m, event);
        break;
    case EVENT_READ_FAILED:
        m->read_failure = (struct machine_failure){event->status, *event->why};
        break;
    case EVENT_TRIAL:
        take_trial(m, event, now_ms);
        break;
    case EVENT_PROBED:
        take_probe(m, event, now_ms);
        break;
    case EVENT_HANGUP:
        m->memory.rejected.verdict = VERDICT_NONE;
        m->tasks[SUBJECT_NEWEST].due_ms = 0;
        break;
    case EVENT_STOP:
        stop(m);
        break;
    }
}

/* ---- the next action ---- */

bool machine_is_settled(const struct machine *m)
{
    enum machine_standing good = m->rules.has_health ? STANDING_PROVEN : STANDING_UNOBSERVED;

    for (int subject = 0; subject < SUBJECT_COUNT; subject++) {
        if (machine_is_due(m, subject) || m->tasks[subject].failure.status != EXIT_FINE)
            return false;
    }
    return m->memory.standing == good && m->newest.version != 0 &&
           m->memory.version == m->newest.version && m->round.step == ROUND_NONE &&
           m->observes == OBSERVE_NOTHING && m->memory.rejected.verdict == VERDICT_NONE;
}

static void draw_conclusions(struct machine *m)
{
    enum machine_standing standing = m->memory.standing;
    bool has_left_trial = standing != STANDING_TRIAL && standing != STANDING_BAD &&
                          m->observes != OBSERVE_RECOVERY &&
                          (m->round.step == ROUND_NONE || m->round.subject != SUBJECT_TRIAL);

    if (has_left_trial && (machine_is_trying(m) || m->memory.trial.step == REPORT_STEP_FAILED))
        m->memory.trial.step = REPORT_STEP_BACK;
    if (machine_is_settled(m)) {
        m->index = m->newest.index;
        m->inputs = INPUTS_DROPPED; /* an idle pull holds no content */
    }
}

/* Without --health, a plain round leaves nothing to remember. */
static bool is_remembered(const struct machine *m)
{
    const struct machine_memory *a = &m->memory, *b = &m->remembered;

    return a->standing == b->standing && a->rejected.verdict == b->rejected.verdict &&
           a->trial.id == b->trial.id && a->trial.step == b->trial.step &&
           (a->version == b->version || a->standing == STANDING_UNOBSERVED);
}

static uint64_t probe_due_ms(const struct machine *m)
{
    if (m->is_probing || m->is_stopping)
        return MACHINE_NEVER;
    if (m->round.step == ROUND_PROBE)
        return 0;
    return m->observes != OBSERVE_NOTHING ? m->bake.next_ms : MACHINE_NEVER;
}

static uint64_t inspect_due_ms(const struct machine *m)
{
    return m->is_probing || m->round.step != ROUND_NONE ? MACHINE_NEVER : m->inspect_ms;
}

uint64_t machine_deadline_ms(const struct machine *m)
{
    uint64_t due_ms = num_min(trial_end_ms(m), num_min(probe_due_ms(m), inspect_due_ms(m)));

    for (int subject = 0; subject < SUBJECT_COUNT; subject++)
        due_ms = num_min(due_ms, machine_round_due_ms(m, subject));
    return due_ms;
}

/* Returns SUBJECT_COUNT if no round is due. */
static enum machine_subject choose_subject(const struct machine *m, uint64_t now_ms)
{
    bool is_due[SUBJECT_COUNT];
    int subject = 0;

    for (int i = 0; i < SUBJECT_COUNT; i++)
        is_due[i] = machine_round_due_ms(m, i) <= now_ms;
    /* After a trial, new inputs spare the service a moment with the old files. */
    if (is_due[SUBJECT_NEWEST] && m->tasks[SUBJECT_WAY_BACK].due_ms > 0)
        is_due[SUBJECT_WAY_BACK] = false;
    /* Otherwise a change of the live inputs would look like one that needs a bake. */
    if (is_due[SUBJECT_LIVE] && m->memory.version == m->newest.version)
        is_due[SUBJECT_NEWEST] = false;
    while (subject < SUBJECT_COUNT && !is_due[subject])
        subject++;
    return subject;
}

static enum machine_action next_action(struct machine *m, uint64_t now_ms)
{
    if (!is_remembered(m)) {
        m->remembered = m->memory;
        return ACTION_REMEMBER;
    }
    if (inspect_due_ms(m) <= now_ms)
        return ACTION_INSPECT;

    enum machine_subject subject = choose_subject(m, now_ms);

    if (subject >= SUBJECT_NEWEST && subject < SUBJECT_COUNT && m->inputs == INPUTS_DROPPED) {
        m->inputs = INPUTS_REQUESTED;
        return ACTION_READ;
    }
    if (subject < SUBJECT_COUNT)
        machine_round_begin(m, subject);
    if (m->round.step == ROUND_RENDER)
        return ACTION_RENDER;
    if (m->round.step == ROUND_SAVE)
        return ACTION_SAVE;
    if (m->round.step == ROUND_DELIVER)
        return ACTION_DELIVER;
    if (probe_due_ms(m) <= now_ms) {
        if (m->round.step != ROUND_PROBE)
            bake_start_run(&m->bake, now_ms);
        m->is_probing = true;
        return ACTION_PROBE;
    }

    bool has_read = m->newest.version != 0 || m->read_failure.status != EXIT_FINE;
    bool is_idle = !m->is_probing && machine_deadline_ms(m) == MACHINE_NEVER;

    return m->is_stopping || (!m->rules.watches && has_read && is_idle) ? ACTION_END : ACTION_WAIT;
}

enum machine_action machine_step(struct machine *m, const struct machine_event *event,
                                 uint64_t now_ms)
{
    if (m->memory.trial.step != REPORT_STEP_PASSED) /* this event may make it pass */
        m->trial_passed_ms = now_ms;
    take_event(m, event, now_ms);
    draw_conclusions(m);
    m->action = next_action(m, now_ms);
    return m->action;
}

void machine_start(struct machine *m, uint64_t now_ms)
{
    enum machine_standing standing = m->memory.standing;

    m->remembered = m->memory;
    m->trial_contact_ms = m->trial_passed_ms = now_ms;
    m->inspect_ms = m->rules.watches ? now_ms + m->rules.heartbeat_ms : MACHINE_NEVER;
    for (int subject = 0; subject < SUBJECT_COUNT; subject++)
        machine_cancel(m, subject);
    if (!m->rules.has_health)
        m->memory.rejected.verdict = VERDICT_NONE;
    if (machine_is_trying(m) && (standing != STANDING_TRIAL || !m->rules.watches))
        machine_fail_trial(m, "pull was interrupted");

    standing = m->memory.standing;
    if (standing == STANDING_BAD) {
        machine_abandon_files(m, false);
    } else if (!m->rules.has_health && standing != STANDING_TRIAL) {
        m->memory.standing = STANDING_UNOBSERVED;
        m->has_way_back = false;
    } else if (standing == STANDING_PROVEN) {
        machine_begin_recovery(m, now_ms);
    } else if (m->rules.has_health && standing != STANDING_UNOBSERVED) {
        machine_begin_bake(m, now_ms);
        if (standing == STANDING_TRIAL)
            m->memory.trial.step = REPORT_STEP_TRYING;
    }
}
