/* The steps of one round, and what its result makes of the files: see machine.h. */
#include "base/num.h"
#include "cli/machine/machine_priv.h"

/* ---- what events and rounds share ---- */

uint64_t machine_next_pause_ms(uint64_t pause_ms, uint64_t least_ms)
{
    return num_max(num_min(2 * pause_ms, MACHINE_RETRY_MAX_MS),
                   num_max(least_ms, MACHINE_RETRY_MIN_MS));
}

void machine_hurry(struct machine *m)
{
    m->round_ms = 0;
    m->judge.is_running = false;
}

void machine_abandon_files(struct machine *m, uint64_t now_ms)
{
    m->memory.standing = STANDING_BAD;
    m->patience_end_ms = 0;
    judge_end_bake(&m->judge, &m->rules, now_ms);
    if (machine_takes_read(m)) /* else the round goes on to the next choice */
        machine_hurry(m);
}

void machine_fail_trial(struct machine *m, const char *why, uint64_t now_ms)
{
    m->memory.trial.step = REPORT_STEP_FAILED;
    err_set(&m->memory.trial.why, ERR_USAGE, "%s", why);
    if (m->memory.standing == STANDING_TRIAL || m->memory.standing == STANDING_BAD)
        machine_abandon_files(m, now_ms);
}

void machine_become_ready(struct machine *m, bool has_checked, uint64_t now_ms)
{
    if (!machine_is_ready(m) && !has_checked && m->rules.checks_in_place)
        m->boot.hold_end_ms = now_ms + MACHINE_CHECK_HOLD_MS;
    m->boot.ready_ms = MACHINE_NEVER;
}

bool machine_waits_for_boot(const struct machine *m, uint64_t now_ms)
{
    return now_ms < m->boot.end_ms && m->newest.version != 0 &&
           m->memory.unchecked.version == m->newest.version;
}

/* ---- what the round is about ---- */

static uint64_t chosen_version(const struct machine *m)
{
    if (m->round.choice == CHOICE_TRIAL)
        return m->newest.trial_version;
    return m->round.choice == CHOICE_NEWEST ? m->newest.version : m->way_back_version;
}

static uint64_t chosen_live(const struct machine *m)
{
    if (m->round.choice == CHOICE_TRIAL)
        return m->newest.trial_live;
    return m->round.choice == CHOICE_SAVED ? 0 : m->newest.live;
}

static bool begins_trial(const struct machine *m)
{
    return m->round.choice == CHOICE_TRIAL && m->memory.trial.id != m->newest.trial_id;
}

static bool is_live_change(const struct machine *m)
{
    return m->memory.standing != STANDING_BAD && !begins_trial(m) &&
           chosen_version(m) == m->memory.version && m->live != 0 && chosen_live(m) != m->live;
}

/* Without --health, only a trial is ever undone. */
static bool may_be_undone(const struct machine *m)
{
    return m->rules.has_health || m->round.choice == CHOICE_TRIAL;
}

static bool began_in_grace(const struct machine *m)
{
    return m->round.began_ms < m->judge.grace_end_ms;
}

static enum machine_standing next_standing(const struct machine *m)
{
    if (m->round.change == CHANGE_MINOR)
        return m->round.before;
    if (m->round.change == CHANGE_BACK)
        return m->memory.way_back == WAY_BACK_PROVEN ? STANDING_PROVEN : STANDING_UNOBSERVED;
    if (m->round.choice == CHOICE_TRIAL)
        return STANDING_TRIAL;
    return m->rules.has_health ? STANDING_BAKING : STANDING_UNOBSERVED;
}

bool machine_needs_comparison(const struct machine *m)
{
    return may_be_undone(m) || m->round.began_ms < m->boot.hold_end_ms;
}

bool machine_needs_proof(const struct machine *m)
{
    return m->round.choice == CHOICE_PROVEN ||
           (m->round.choice == CHOICE_NEWEST && m->memory.way_back == WAY_BACK_PROVEN &&
            m->newest.version == m->way_back_version && !is_live_change(m));
}

bool machine_restores_rights(const struct machine *m)
{
    return m->round.before == STANDING_BAD || m->round.change == CHANGE_BACK;
}

/* ---- going down the list of choices ---- */

/* Live data can change often. They must not show the service bad content each time. */
static bool newest_must_wait(const struct machine *m)
{
    const struct machine_memory *memory = &m->memory;
    bool is_early = m->retry_ms != MACHINE_NEVER && m->round.began_ms < m->retry_ms;

    return machine_waits_for_boot(m, m->round.began_ms) ||
           (is_early && memory->standing == STANDING_PROVEN &&
            (memory->suspect.verdict == VERDICT_SECOND_ATTEMPT ||
             memory->unchecked.version == m->newest.version));
}

static enum choice choose(const struct machine *m, enum choice first)
{
    const struct choice_facts facts = {
        .memory = &m->memory,
        .newest_version = m->has_inputs ? m->newest.version : 0,
        .trial_id = m->newest.trial_id,
        .newest_must_wait = newest_must_wait(m),
        .has_new_live = m->rules.has_live && m->live != m->newest.live,
        .is_stuck = machine_is_stuck(m),
    };

    return choice_next(&facts, first);
}

static void plan_retry(struct machine *m, uint64_t now_ms)
{
    bool is_bad = m->memory.standing == STANDING_BAD;
    bool is_patient = now_ms < m->patience_end_ms;
    uint64_t planned_ms = m->retry_ms > m->round.began_ms ? m->retry_ms : MACHINE_NEVER;

    if (m->is_stopping || (!m->rules.watches && !is_patient)) {
        m->retry_ms = MACHINE_NEVER;
    } else if (!machine_has_failed_round(m)) {
        bool waits = m->memory.suspect.verdict == VERDICT_SECOND_ATTEMPT &&
                     m->memory.standing == STANDING_PROVEN;

        m->retry_ms = waits ? planned_ms : MACHINE_NEVER;
        m->pause_ms = 0;
    } else {
        if (planned_ms == MACHINE_NEVER)
            m->pause_ms = machine_next_pause_ms(m->pause_ms, is_bad ? 0 : m->rules.interval_ms);
        m->retry_ms = num_min(planned_ms, now_ms + num_max(m->pause_ms, MACHINE_RETRY_MIN_MS));
        if (is_patient)
            m->retry_ms = num_min(m->retry_ms, m->patience_end_ms);
        if (!is_bad && (m->newest_failure.outcome == OUTCOME_FAILED_IN_PLACE ||
                        m->other_failure.outcome == OUTCOME_FAILED_IN_PLACE))
            m->retry_ms = num_max(m->retry_ms, m->boot.end_ms);
    }
}

/* Starts the time of patience if this is the first failure. */
static bool has_patience(struct machine *m, uint64_t patience_ms, uint64_t now_ms)
{
    if (m->patience_end_ms == 0)
        m->patience_end_ms = now_ms + patience_ms;
    return now_ms < m->patience_end_ms;
}

static void end_round(struct machine *m, uint64_t now_ms)
{
    struct machine_memory *memory = &m->memory;

    m->round.choice = CHOICE_NONE;
    /* A proven version that cannot be loaded has not passed either. */
    if (machine_is_stuck(m) && memory->suspect.verdict == VERDICT_FAILED_ONCE &&
        memory->was_unhealthy && !has_patience(m, JUDGE_PATIENCE_MS, now_ms)) {
        judge_keep_newest(memory);
        m->round_ms = now_ms;
    }
    plan_retry(m, now_ms);
    if (m->newest.trial_id != memory->trial.id && choose(m, CHOICE_TRIAL) == CHOICE_TRIAL)
        m->round_ms = now_ms; /* it has waited for this round to go back */
    if (m->newest.version != 0)
        machine_become_ready(m, true, now_ms);
}

static void go_on_from(struct machine *m, enum choice first, uint64_t now_ms)
{
    m->round.choice = choose(m, first);
    m->round.action = ACTION_RENDER;
    m->round.before = m->memory.standing;
    m->round.change = CHANGE_MINOR;
    m->round.saves = WAY_BACK_NONE;
    if (first == CHOICE_TRIAL)
        m->other_failure = (struct machine_failure){0};
    if (m->round.choice == CHOICE_NONE)
        end_round(m, now_ms);
}

void machine_round_begin(struct machine *m, uint64_t now_ms)
{
    m->round.began_ms = now_ms;
    m->round_ms = MACHINE_NEVER;
    go_on_from(m, CHOICE_TRIAL, now_ms);
}

void machine_round_cancel(struct machine *m)
{
    m->round.choice = CHOICE_NONE;
    machine_hurry(m);
}

static void postpone_round(struct machine *m, uint64_t due_ms)
{
    m->round.choice = CHOICE_NONE;
    m->round_ms = due_ms;
    m->retry_ms = MACHINE_NEVER;
}

/* ---- failures ---- */

static void note_failure(struct machine *m, const struct machine_event *event)
{
    *(m->round.choice == CHOICE_NEWEST ? &m->newest_failure : &m->other_failure) =
        (struct machine_failure){event->status, *event->why, event->outcome};
}

/* Unless the trial itself empties a live input, it is not to blame for that. */
static void reject_trial(struct machine *m, const struct machine_event *event, uint64_t now_ms)
{
    struct machine_memory *memory = &m->memory;
    bool is_new = begins_trial(m);

    if (is_new)
        memory->trial.was_unhealthy = m->judge.row.failures > 0;
    memory->trial.id = m->newest.trial_id;
    machine_fail_trial(m, event->why->text, now_ms);
    if (is_new && event->outcome == OUTCOME_NO_LIVE_DATA && m->newest.trial_live == m->newest.live)
        memory->trial.step = REPORT_STEP_UNHEALTHY;
}

/* The files are as they were. */
static void fail_choice(struct machine *m, const struct machine_event *event, uint64_t now_ms)
{
    struct machine_memory *memory = &m->memory;
    enum choice choice = m->round.choice;

    memory->standing = m->round.before;
    if (choice == CHOICE_TRIAL && !is_live_change(m))
        reject_trial(m, event, now_ms);
    else
        note_failure(m, event);
    if (choice == CHOICE_NEWEST && event->outcome == OUTCOME_FAILED_IN_PLACE && m->rules.watches &&
        m->newest.version != memory->version) {
        memory->unchecked.version = m->newest.version;
        memory->unchecked.why = *event->why;
    }
    go_on_from(m, choice + 1, now_ms);
}

/* The new files are in place, but the service has not loaded them. */
static void fail_reload(struct machine *m, const struct machine_event *event, uint64_t now_ms)
{
    enum choice choice = m->round.choice;
    bool has_failed_attempt =
        m->round.change == CHANGE_NEW && may_be_undone(m) &&
        !has_patience(m, judge_patience_ms(&m->memory, next_standing(m)), now_ms);

    if (has_failed_attempt && choice == CHOICE_TRIAL) {
        machine_fail_trial(m, event->why->text, now_ms);
        go_on_from(m, CHOICE_NEWEST, now_ms);
    } else if (has_failed_attempt &&
               judge_blame(&m->memory, m->newest.version, m->newest.index, event->why)) {
        m->newest_failure = (struct machine_failure){0};
        machine_abandon_files(m, now_ms);
        go_on_from(m, CHOICE_PROVEN, now_ms);
    } else {
        note_failure(m, event);
        end_round(m, now_ms);
    }
}

/* ---- the steps before the delivery ---- */

static void begin_delivery(struct machine *m)
{
    if (m->round.change != CHANGE_MINOR && m->round.differs && may_be_undone(m))
        m->memory.standing = STANDING_BAD;
    m->round.action = ACTION_DELIVER;
}

/* The rights of the files are saved each time, since somebody may have changed them by hand. */
static void save_or_deliver(struct machine *m)
{
    enum machine_standing standing = m->memory.standing;
    bool leaves_good_files = m->round.change == CHANGE_NEW
                                 ? standing != STANDING_BAD && standing != STANDING_TRIAL
                                 : m->round.change == CHANGE_BACK && standing == STANDING_PROVEN;

    if (m->round.saves != WAY_BACK_NONE ||
        (leaves_good_files && m->round.differs && may_be_undone(m)))
        m->round.action = ACTION_SAVE;
    else
        begin_delivery(m);
}

static void answer_trial(struct machine *m, uint64_t now_ms)
{
    struct machine_memory *memory = &m->memory;
    bool is_same = !m->round.differs && memory->standing != STANDING_BAD;

    memory->trial.id = m->newest.trial_id;
    memory->trial.step = is_same ? REPORT_STEP_SAME : REPORT_STEP_TRYING;
    memory->trial.was_unhealthy = m->judge.row.failures > 0;
    memory->trial.why = (struct err){0};
    if (is_same) {
        go_on_from(m, CHOICE_NEWEST, now_ms);
        return;
    }
    if (memory->way_back == WAY_BACK_NONE && m->round.saves == WAY_BACK_NONE)
        m->round.saves = WAY_BACK_FOR_TRIAL;
    m->patience_end_ms = 0;
    m->round.action = ACTION_WAIT;
}

/* CMD has just run, or the grace has kept it from running. */
static void after_probe(struct machine *m, uint64_t now_ms)
{
    struct machine_memory *memory = &m->memory;
    bool has_failed = m->judge.row.failures > 0, has_run = !began_in_grace(m);

    if (has_run && !has_failed && memory->way_back == WAY_BACK_NONE &&
        memory->standing != STANDING_BAD)
        m->round.saves = WAY_BACK_PROVEN;
    if (begins_trial(m)) {
        answer_trial(m, now_ms);
    } else if (has_failed && memory->suspect.verdict == VERDICT_SECOND_ATTEMPT &&
               memory->standing == STANDING_PROVEN) {
        memory->suspect.verdict = VERDICT_FAILED_ONCE; /* the attempt would show nothing now */
        judge_begin_bake(&m->judge, &m->rules, judge_patience_ms(memory, STANDING_PROVEN), now_ms);
        go_on_from(m, CHOICE_PROVEN, now_ms);
    } else {
        memory->was_unhealthy = has_failed || (memory->was_unhealthy && !has_run);
        save_or_deliver(m);
    }
}

/* If files that are not proven are in place, CMD says nothing about the way back. Then what it said
 * before them still holds. */
static bool needs_probe(const struct machine *m)
{
    enum machine_standing standing = m->memory.standing;

    if (begins_trial(m) || m->round.choice == CHOICE_TRIAL)
        return begins_trial(m);
    return m->round.change == CHANGE_NEW && m->round.differs && standing != STANDING_BAD &&
           (standing != STANDING_BAKING || m->memory.way_back != WAY_BACK_PROVEN);
}

static void after_rendering(struct machine *m, const struct machine_event *event, uint64_t now_ms)
{
    enum machine_standing standing = m->memory.standing;
    bool is_proven = m->round.choice == CHOICE_SAVED || event->is_proven;
    /* Files that were only found in place pass on no proof to a version that renders to them. */
    bool is_observed = standing != STANDING_BAD && standing != STANDING_UNOBSERVED &&
                       (m->memory.version != 0 || is_proven);

    m->round.differs = event->outcome == OUTCOME_CHANGED;
    if (m->round.choice == CHOICE_PROVEN && !is_proven) {
        go_on_from(m, CHOICE_SAVED, now_ms);
        return;
    }
    if (m->round.differs && now_ms < m->boot.hold_end_ms && standing != STANDING_BAD) {
        postpone_round(m, m->boot.hold_end_ms);
        return;
    }
    if (is_observed && (!m->round.differs || is_live_change(m)) &&
        (!is_proven || standing == STANDING_PROVEN))
        m->round.change = CHANGE_MINOR;
    else
        m->round.change = is_proven ? CHANGE_BACK : CHANGE_NEW;

    if (!m->rules.has_health && begins_trial(m))
        answer_trial(m, now_ms);
    else if (!m->rules.has_health || !needs_probe(m))
        save_or_deliver(m);
    else if (began_in_grace(m))
        after_probe(m, now_ms);
    else
        m->round.action = ACTION_PROBE;
}

/* Somebody has removed the state directory, or it is damaged. */
static void lose_way_back(struct machine *m, uint64_t now_ms)
{
    m->memory.way_back = WAY_BACK_NONE;
    m->memory.suspect.verdict = VERDICT_NONE; /* nothing else can be delivered */
    m->way_back_version = 0;
    go_on_from(m, CHOICE_TRIAL, now_ms);
}

/* ---- the steps after the delivery ---- */

static void after_delivery(struct machine *m, enum machine_outcome outcome, uint64_t now_ms)
{
    struct machine_memory *memory = &m->memory;

    m->round.differs = outcome == OUTCOME_CHANGED;
    m->round.action = ACTION_RELOAD;
    m->is_edited = false;
    if (m->round.change != CHANGE_MINOR)
        judge_end_bake(&m->judge, &m->rules, now_ms);
    if (m->round.choice == CHOICE_TRIAL)
        memory->was_unhealthy = memory->was_unhealthy || memory->trial.was_unhealthy;
    if (m->round.choice == CHOICE_NEWEST)
        memory->unchecked.version = 0;
    if (m->round.differs) /* the reload may start the service, which waits for this machine */
        machine_become_ready(m, m->newest.version != 0, now_ms);
}

/* A stream of changes must not keep CMD from running. So a change during a grace does not prolong
 * it, and takes over the failures. That does not hold where one failure would be final. */
static void observe(struct machine *m, uint64_t now_ms)
{
    const struct machine_memory *memory = &m->memory;
    struct judge *judge = &m->judge;
    bool is_first_attempt =
        memory->standing == STANDING_BAKING && memory->suspect.verdict == VERDICT_NONE;
    bool shares_grace = began_in_grace(m) && (m->round.change == CHANGE_MINOR || is_first_attempt);
    unsigned failures =
        shares_grace && m->round.before == STANDING_BAKING ? judge->bake.failures : 0;
    uint64_t patience_ms = judge_patience_ms(memory, memory->standing);

    if (m->round.differs && !shares_grace)
        judge_begin_grace(judge, now_ms + m->rules.grace_ms);
    if (m->round.change == CHANGE_MINOR || memory->standing == STANDING_UNOBSERVED)
        return;
    if (m->patience_end_ms != 0 && m->round.change == CHANGE_NEW) /* the reload has used some */
        patience_ms = num_min(patience_ms, num_excess(m->patience_end_ms, now_ms));
    judge_begin_bake(judge, &m->rules, patience_ms, now_ms);
    judge->bake.failures = failures;
}

static void after_reload(struct machine *m, uint64_t now_ms)
{
    struct machine_memory *memory = &m->memory;
    enum choice choice = m->round.choice;

    memory->standing = next_standing(m);
    memory->version = chosen_version(m);
    memory->index = choice <= CHOICE_NEWEST ? m->newest.index : 0;
    m->live = chosen_live(m);
    if (choice == CHOICE_NEWEST)
        m->newest_failure = (struct machine_failure){0};
    if (choice == CHOICE_NEWEST && memory->standing == STANDING_PROVEN)
        memory->suspect.verdict = VERDICT_NONE;
    if (choice == CHOICE_TRIAL && m->round.change == CHANGE_NEW)
        memory->trial.step = m->rules.has_health ? REPORT_STEP_TRYING : REPORT_STEP_PASSED;
    if (m->rules.has_health)
        observe(m, now_ms);
    m->patience_end_ms = 0;
    if (m->rules.has_health && choice != CHOICE_SAVED && memory->standing != STANDING_UNOBSERVED)
        m->round.action = ACTION_RECORD;
    else
        end_round(m, now_ms);
}

/* Without a record, the files stay in place. A retry makes the record, or bakes again. */
static void after_record(struct machine *m, const struct machine_event *event, uint64_t now_ms)
{
    struct machine_memory *memory = &m->memory;
    bool proves = m->round.action == ACTION_PROVE;

    if (event->outcome != OUTCOME_SAME) {
        m->other_failure = (struct machine_failure){event->status, *event->why, event->outcome};
        if (proves && m->rules.watches)
            judge_begin_bake(&m->judge, &m->rules, 0, now_ms + MACHINE_RETRY_MIN_MS);
    } else if (proves || memory->standing == STANDING_PROVEN) {
        memory->standing = STANDING_PROVEN;
        memory->way_back = WAY_BACK_PROVEN;
        m->way_back_version = memory->version;
    }
    if (proves && event->outcome == OUTCOME_SAME) {
        memory->was_unhealthy = false;
        memory->suspect.verdict = VERDICT_NONE;
        m->round.choice = CHOICE_NONE;
    } else {
        end_round(m, now_ms);
    }
}

static void take_failure(struct machine *m, const struct machine_event *event, uint64_t now_ms)
{
    bool has_replaced = m->round.action == ACTION_RELOAD;

    if (event->outcome != OUTCOME_BUSY && event->outcome != OUTCOME_INTERRUPTED) {
        (has_replaced ? fail_reload : fail_choice)(m, event, now_ms);
        return;
    }
    if (!has_replaced)
        m->memory.standing = m->round.before;
    if (event->outcome == OUTCOME_BUSY)
        machine_become_ready(m, false, now_ms);
    postpone_round(m, now_ms + MACHINE_RETRY_MIN_MS);
}

void machine_round_advance(struct machine *m, const struct machine_event *event, uint64_t now_ms)
{
    enum machine_action action = m->round.action;

    if (action == ACTION_PROBE) {
        after_probe(m, now_ms);
    } else if (action == ACTION_WAIT) {
        save_or_deliver(m);
    } else if (action == ACTION_RECORD || action == ACTION_PROVE) {
        after_record(m, event, now_ms);
    } else if (event->outcome == OUTCOME_MISSING) {
        lose_way_back(m, now_ms);
    } else if (event->outcome != OUTCOME_SAME && event->outcome != OUTCOME_CHANGED) {
        take_failure(m, event, now_ms);
    } else if (action == ACTION_RENDER) {
        after_rendering(m, event, now_ms);
    } else if (action == ACTION_SAVE) {
        if (m->round.saves != WAY_BACK_NONE)
            m->memory.way_back = m->round.saves;
        begin_delivery(m);
    } else if (action == ACTION_DELIVER) {
        after_delivery(m, event->outcome, now_ms);
    } else {
        after_reload(m, now_ms);
    }
}
