/* When CMD runs, and who is to blame if it fails: see health_verdict.h. */
#include "deliver/machine/health_verdict.h"

#include "base/num.h"

#define HOPE_MS       (UINT64_C(2) * HEALTH_START_MAX_MS) /* see plan_run */
#define DOUBLINGS_MAX 20 /* of a second: more than the longest heartbeat */

/* ---- verdicts ---- */

void health_verdict_blame_newest(struct saved_state *saved, uint64_t version, uint64_t index,
                                 const struct err *why)
{
    bool has_proven_passed = saved->suspect.verdict == VERDICT_AGAIN &&
                             saved->suspect.shifts == 0 && saved->way_back == WAY_BACK_PROVEN;

    if (saved->suspect.verdict == VERDICT_NONE)
        saved->suspect.shifts = 0;
    saved->suspect.verdict = has_proven_passed ? VERDICT_REFUSED : VERDICT_FAILED;
    saved->suspect.version = version;
    saved->suspect.index = index;
    saved->suspect.why = *why;
}

void health_verdict_blame_proven(const struct health_verdict *v, struct saved_state *saved)
{
    bool is_older_than_change = saved->suspect.shifts == 0 && saved->was_unhealthy &&
                                v->well_before != saved->suspect.version;

    if (is_older_than_change && saved->suspect.index > 1)
        saved->fails_since = num_min(saved->fails_since, saved->suspect.index - 1);
    saved->suspect.verdict = VERDICT_AGAIN;
    saved->suspect.shifts++;
}

/* ---- patience ---- */

static uint64_t beyond_grace_ms(const struct machine_rules *rules, uint64_t start_ms)
{
    /* CMD runs once a period, so the measurement is no finer than that. */
    uint64_t whole_ms = start_ms / HEALTH_PERIOD_MS * HEALTH_PERIOD_MS;

    return num_min(num_excess(whole_ms, rules->grace_ms), HEALTH_START_MAX_MS);
}

uint64_t health_verdict_start_ms(const struct machine_rules *rules, const struct saved_state *saved,
                                 uint64_t unknown_ms)
{
    return saved->start_ms != 0 ? beyond_grace_ms(rules, saved->start_ms) : unknown_ms;
}

uint64_t health_verdict_lacking_grace_ms(const struct health_verdict *v,
                                         const struct machine_rules *rules)
{
    return beyond_grace_ms(rules, num_min(v->starts_ms[0], v->starts_ms[1]));
}

static uint64_t doubled_ms(uint64_t times, uint64_t most_ms)
{
    return num_min((uint64_t)HEALTH_PATIENCE_MS << num_min(times, DOUBLINGS_MAX), most_ms);
}

/* If the start time is unknown, a service that was well before the change may just be slow. So its
 * first shift allows for the longest start time. */
static uint64_t proven_shift_ms(const struct machine_rules *rules, const struct saved_state *saved)
{
    bool was_well = !saved->was_unhealthy && saved->suspect.shifts == 0;

    return num_max(doubled_ms(saved->suspect.shifts, HEALTH_SHIFT_MAX_MS),
                   health_verdict_start_ms(rules, saved, was_well ? HEALTH_START_MAX_MS : 0));
}

/* The shifts of the newest version double only while the start time is unknown. */
static uint64_t newest_shift_ms(const struct machine_rules *rules, const struct saved_state *saved)
{
    uint64_t guess_ms = doubled_ms(saved->suspect.shifts - 1, HEALTH_START_MAX_MS);

    return num_max(HEALTH_PATIENCE_MS, health_verdict_start_ms(rules, saved, guess_ms));
}

uint64_t health_verdict_patience_ms(const struct machine_rules *rules,
                                    const struct saved_state *saved, enum machine_standing standing)
{
    uint64_t start_ms = health_verdict_start_ms(rules, saved, 0);

    if (standing == STANDING_TRIAL)
        return num_max(start_ms, saved->trial.was_unhealthy ? HEALTH_PATIENCE_MS : 0);
    if (standing == STANDING_PROVEN)
        return machine_is_proven_shift(saved) ? proven_shift_ms(rules, saved) : start_ms;
    if (saved->suspect.verdict == VERDICT_NONE) /* the first attempt */
        return saved->was_unhealthy ? HEALTH_PATIENCE_MS : 0;
    return machine_alternates(saved) ? newest_shift_ms(rules, saved) : start_ms;
}

static bool is_within_patience(const struct health_verdict *v, uint64_t began_ms)
{
    return began_ms < v->bake.start_ms + v->bake.patience_ms;
}

/* ---- when CMD runs ---- */

static uint64_t pause_between_bakes_ms(const struct health_verdict *v,
                                       const struct machine_rules *rules)
{
    if (v->row.failures == 0)
        return rules->heartbeat_ms;
    if (!health_verdict_is_unhealthy(v))
        return HEALTH_PERIOD_MS;

    uint64_t doublings = num_min(v->row.failures - HEALTH_FAILURES_MAX + 1, DOUBLINGS_MAX);

    return num_min((uint64_t)HEALTH_PERIOD_MS << doublings,
                   num_max(rules->heartbeat_ms, HEALTH_PERIOD_MS));
}

/* `last_ms` is when the last run began. If CMD still fails HOPE_MS after the patience of a bake has
 * ended, it runs only as often as between bakes. */
static void plan_run(struct health_verdict *v, const struct machine_rules *rules, uint64_t last_ms)
{
    bool is_hopeless = health_verdict_is_unhealthy(v) && rules->watches &&
                       num_excess(last_ms, v->bake.start_ms) > v->bake.patience_ms + HOPE_MS;

    if (health_verdict_is_baking(v) && !is_hopeless)
        v->run_ms = num_min(last_ms + HEALTH_PERIOD_MS, v->bake.end_ms);
    else if (rules->watches && rules->has_health)
        v->run_ms = num_max(last_ms + pause_between_bakes_ms(v, rules), v->grace_end_ms);
    else
        v->run_ms = MACHINE_NEVER;
}

static void begin_grace(struct health_verdict *v, uint64_t end_ms)
{
    v->grace_end_ms = end_ms;
    v->run_ms = num_max(v->run_ms, end_ms);
}

void health_verdict_begin_bake(struct health_verdict *v, const struct machine_rules *rules,
                               uint64_t patience_ms, uint64_t now_ms)
{
    v->run_ms = v->bake.start_ms = num_max(now_ms, v->grace_end_ms);
    v->bake.end_ms = v->bake.start_ms + rules->bake_ms;
    v->bake.patience_ms = patience_ms;
    v->bake.first_pass_ms = MACHINE_NEVER;
    v->bake.failures = v->bake.inherited = 0;
}

void health_verdict_end_bake(struct health_verdict *v, const struct machine_rules *rules,
                             uint64_t now_ms)
{
    v->is_running = false;
    v->bake.start_ms = MACHINE_NEVER;
    plan_run(v, rules, now_ms);
}

bool health_verdict_allows_change(struct health_verdict *v, const struct machine_rules *rules,
                                  struct saved_state *saved, bool has_run, uint64_t now_ms)
{
    bool has_failed = v->row.failures > 0;

    if (has_failed && saved->suspect.verdict == VERDICT_AGAIN && !machine_alternates(saved) &&
        saved->standing == STANDING_PROVEN) {
        saved->suspect.verdict = VERDICT_FAILED; /* the second attempt would show nothing now */
        health_verdict_begin_bake(
            v, rules, health_verdict_patience_ms(rules, saved, STANDING_PROVEN), now_ms);
        return false;
    }
    saved->was_unhealthy = has_failed || (saved->was_unhealthy && !has_run);
    return true;
}

void health_verdict_take_change(struct health_verdict *v, const struct machine_rules *rules,
                                const struct saved_state *saved,
                                const struct health_verdict_change *change, uint64_t now_ms)
{
    bool is_first_attempt =
        saved->standing == STANDING_BAKING && saved->suspect.verdict == VERDICT_NONE;
    bool shares_grace =
        change->began_ms < v->grace_end_ms && (change->is_minor || is_first_attempt);
    bool inherits = is_first_attempt && change->before == STANDING_BAKING;
    unsigned inherited =
        inherits ? v->bake.inherited + (unsigned)num_max(v->bake.failures, v->row.failures > 0) : 0;
    uint64_t patience_ms = health_verdict_patience_ms(rules, saved, saved->standing);

    if (change->has_reloaded && !shares_grace)
        begin_grace(v, now_ms + rules->grace_ms);
    if (change->has_reloaded && (!change->is_minor || v->reloaded_ms != MACHINE_NEVER))
        v->reloaded_ms = now_ms;
    if (change->is_minor || saved->standing == STANDING_UNOBSERVED)
        return;
    if (change->patience_end_ms != 0 && is_first_attempt)
        patience_ms = num_min(patience_ms, num_excess(change->patience_end_ms, now_ms));
    health_verdict_begin_bake(v, rules, inherited < HEALTH_FAILURES_MAX ? patience_ms : 0, now_ms);
    v->bake.inherited = inherited;
    v->needed_ms = 0;
    v->row.failures = 0;
}

void health_verdict_start(struct health_verdict *v, const struct machine_rules *rules,
                          const struct saved_state *saved, uint64_t now_ms)
{
    enum machine_standing standing = saved->standing;
    uint64_t patience_ms = health_verdict_patience_ms(rules, saved, standing);
    bool was_baking = standing == STANDING_BAKING || standing == STANDING_TRIAL ||
                      (standing == STANDING_PROVEN && machine_is_proven_shift(saved));

    *v = (struct health_verdict){.reloaded_ms = MACHINE_NEVER};
    if (saved->options == rules->options)
        v->starts_ms[0] = saved->start_ms;
    health_verdict_end_bake(v, rules, now_ms);
    if (!rules->has_health)
        return;
    /* The machine may be booting. A service that is not up yet must not get a version refused. */
    if (standing == STANDING_BAKING && saved->suspect.verdict == VERDICT_AGAIN)
        patience_ms = num_max(patience_ms, HEALTH_PATIENCE_MS);
    if (was_baking)
        begin_grace(v, now_ms + rules->grace_ms);
    if (was_baking || (standing == STANDING_PROVEN && rules->watches))
        health_verdict_begin_bake(v, rules, patience_ms, now_ms);
}

void health_verdict_begin_run(struct health_verdict *v, uint64_t now_ms)
{
    if (v->run_ms == v->bake.start_ms &&
        health_verdict_is_baking(v)) { /* it counts from its first run */
        v->bake.end_ms += now_ms - v->bake.start_ms;
        v->bake.start_ms = now_ms;
    }
    v->is_running = true;
    v->run_ms = now_ms;
}

/* ---- what the runs add up to ---- */

void health_verdict_count_run(struct health_verdict *v, const struct machine_rules *rules,
                              struct health_verdict_run run)
{
    v->is_running = false;
    if (run.why == NULL) {
        v->row.failures = v->bake.inherited = 0;
        v->row.since_s = 0;
    } else if (v->row.failures++ == 0) {
        v->row.since_s = v->row.since_s != 0 ? v->row.since_s : run.wall_s;
        v->row.why = *run.why;
    }
    if (run.why == NULL && v->reloaded_ms != MACHINE_NEVER) {
        v->needed_ms = num_max(v->run_ms - v->reloaded_ms, 1);
        v->reloaded_ms = MACHINE_NEVER;
    }
    if (!health_verdict_is_baking(v))
        plan_run(v, rules, v->run_ms);
}

static enum health_verdict_ruling go_on(struct health_verdict *v, const struct machine_rules *rules,
                                        uint64_t began_ms)
{
    plan_run(v, rules, began_ms);
    return RULING_NONE;
}

/* A whole bake begins with the next run. */
static enum health_verdict_ruling start_over(struct health_verdict *v,
                                             const struct machine_rules *rules, uint64_t began_ms)
{
    v->bake.failures = 0;
    v->bake.end_ms = MACHINE_NEVER;
    plan_run(v, rules, began_ms);
    v->bake.end_ms = v->run_ms + rules->bake_ms;
    return RULING_NONE;
}

static enum health_verdict_ruling end_with(enum health_verdict_ruling ruling,
                                           struct health_verdict *v,
                                           const struct machine_rules *rules, uint64_t began_ms)
{
    health_verdict_end_bake(v, rules, began_ms);
    return ruling;
}

/* Files that have passed need no whole bake again. Only three failures in a row count for them. */
static bool needs_whole_bake(const struct saved_state *saved)
{
    if (saved->standing == STANDING_TRIAL)
        return saved->trial.step != REPORT_STEP_PASSED;
    return saved->standing == STANDING_BAKING || machine_is_proven_shift(saved);
}

static enum health_verdict_ruling rule_on_pass(struct health_verdict *v,
                                               const struct machine_rules *rules,
                                               struct saved_state *saved, uint64_t began_ms)
{
    v->bake.first_pass_ms = num_min(v->bake.first_pass_ms, began_ms);
    if (needs_whole_bake(saved) && began_ms < v->bake.end_ms)
        return go_on(v, rules, began_ms);
    if (v->needed_ms != 0) {
        v->starts_ms[1] = v->starts_ms[0] != 0 ? v->starts_ms[0] : v->needed_ms;
        v->starts_ms[0] = saved->start_ms = v->needed_ms;
        v->needed_ms = 0;
    }
    if (saved->standing == STANDING_TRIAL) { /* CMD goes on until the trial is over */
        v->bake.end_ms = MACHINE_NEVER;
        plan_run(v, rules, began_ms);
        return RULING_PASSED;
    }
    if (saved->standing == STANDING_BAKING)
        return end_with(RULING_PASSED, v, rules, began_ms);
    if (!machine_is_proven_shift(saved))
        return end_with(RULING_NONE, v, rules, began_ms);
    saved->suspect.verdict = VERDICT_AGAIN;
    saved->suspect.shifts = 0;
    return end_with(RULING_SECOND_ATTEMPT, v, rules, began_ms);
}

/* Three failures fail a bake, in a row or not, and so does a failure of its last run. */
static bool has_failed_bake(const struct health_verdict *v, const struct saved_state *saved,
                            uint64_t began_ms)
{
    if (!needs_whole_bake(saved))
        return health_verdict_is_unhealthy(v);
    return v->bake.failures + v->bake.inherited >= HEALTH_FAILURES_MAX ||
           began_ms >= v->bake.end_ms;
}

/* The proven version returns. If there is none, the newest bakes until it passes. */
static enum health_verdict_ruling rule_on_newest(struct health_verdict *v,
                                                 const struct machine_rules *rules,
                                                 struct saved_state *saved, const struct err *why,
                                                 uint64_t began_ms)
{
    health_verdict_blame_newest(saved, saved->version, saved->index, why);
    if (saved->way_back == WAY_BACK_PROVEN)
        return end_with(RULING_FAILED, v, rules, began_ms);
    return rules->watches ? start_over(v, rules, began_ms)
                          : end_with(RULING_NONE, v, rules, began_ms);
}

/* The proven version stays until its shift is over. Then the newest version has its shift. */
static enum health_verdict_ruling rule_on_proven(struct health_verdict *v,
                                                 const struct machine_rules *rules,
                                                 struct saved_state *saved, uint64_t began_ms)
{
    if (!machine_is_proven_shift(saved))
        return end_with(RULING_NONE, v, rules, began_ms);
    if (is_within_patience(v, began_ms))
        return start_over(v, rules, began_ms);
    health_verdict_blame_proven(v, saved);
    return end_with(RULING_NEWEST_SHIFT, v, rules, began_ms);
}

static enum health_verdict_ruling rule_on_failure(struct health_verdict *v,
                                                  const struct machine_rules *rules,
                                                  struct saved_state *saved, const struct err *why,
                                                  uint64_t began_ms)
{
    /* While a bake is patient, failures before the first pass do not count. */
    if (v->bake.first_pass_ms == MACHINE_NEVER && is_within_patience(v, began_ms)) {
        v->row.failures = 1;
        return start_over(v, rules, began_ms);
    }
    v->bake.failures++;
    if (!has_failed_bake(v, saved, began_ms))
        return go_on(v, rules, began_ms);
    if (saved->standing == STANDING_TRIAL)
        return end_with(RULING_FAILED, v, rules, began_ms);
    if (saved->standing == STANDING_BAKING)
        return rule_on_newest(v, rules, saved, why, began_ms);
    return rule_on_proven(v, rules, saved, began_ms);
}

enum health_verdict_ruling health_verdict_end_run(struct health_verdict *v,
                                                  const struct machine_rules *rules,
                                                  struct saved_state *saved,
                                                  struct health_verdict_run run)
{
    uint64_t began_ms = v->run_ms;

    health_verdict_count_run(v, rules, run);
    if (run.why == NULL && saved->standing == STANDING_PROVEN)
        saved->was_unhealthy = false;
    if (!health_verdict_is_baking(v))
        return RULING_NONE;
    if (!needs_whole_bake(saved))
        v->bake.end_ms = MACHINE_NEVER; /* no run is the last */
    return run.why == NULL ? rule_on_pass(v, rules, saved, began_ms)
                           : rule_on_failure(v, rules, saved, run.why, began_ms);
}
