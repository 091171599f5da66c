/* When CMD runs, and who is to blame if it fails: see judge.h. */
#include "deliver/machine/health_verdict.h"

#include "base/num.h"

#define HOPE_MS       (UINT64_C(2) * JUDGE_START_MAX_MS) /* see plan_run */
#define DOUBLINGS_MAX 20 /* of a second: more than the longest heartbeat */

/* ---- verdicts ---- */

void judge_blame_newest(struct machine_memory *memory, uint64_t version, uint64_t index,
                        const struct err *why)
{
    bool has_proven_passed = memory->suspect.verdict == VERDICT_AGAIN &&
                             memory->suspect.turns == 0 && memory->way_back == WAY_BACK_PROVEN;

    if (memory->suspect.verdict == VERDICT_NONE)
        memory->suspect.turns = 0;
    memory->suspect.verdict = has_proven_passed ? VERDICT_REFUSED : VERDICT_FAILED;
    memory->suspect.version = version;
    memory->suspect.index = index;
    memory->suspect.why = *why;
}

void judge_blame_proven(const struct judge *j, struct machine_memory *memory)
{
    bool is_older_than_change = memory->suspect.turns == 0 && memory->was_unhealthy &&
                                j->well_before != memory->suspect.version;

    if (is_older_than_change && memory->suspect.index > 1)
        memory->fails_since = num_min(memory->fails_since, memory->suspect.index - 1);
    memory->suspect.verdict = VERDICT_AGAIN;
    memory->suspect.turns++;
}

/* ---- patience ---- */

static uint64_t beyond_grace_ms(const struct machine_rules *rules, uint64_t start_ms)
{
    /* CMD runs once a period, so the measurement is no finer than that. */
    uint64_t whole_ms = start_ms / JUDGE_PERIOD_MS * JUDGE_PERIOD_MS;

    return num_min(num_excess(whole_ms, rules->grace_ms), JUDGE_START_MAX_MS);
}

uint64_t judge_start_ms(const struct machine_rules *rules, const struct machine_memory *memory,
                        uint64_t unknown_ms)
{
    return memory->start_ms != 0 ? beyond_grace_ms(rules, memory->start_ms) : unknown_ms;
}

uint64_t judge_lacking_grace_ms(const struct judge *j, const struct machine_rules *rules)
{
    return beyond_grace_ms(rules, num_min(j->starts_ms[0], j->starts_ms[1]));
}

static uint64_t doubled_ms(uint64_t times, uint64_t most_ms)
{
    return num_min((uint64_t)JUDGE_PATIENCE_MS << num_min(times, DOUBLINGS_MAX), most_ms);
}

/* If the start time is unknown, a service that was well before the change may just be slow. So its
 * first turn allows for the longest start time. */
static uint64_t proven_turn_ms(const struct machine_rules *rules,
                               const struct machine_memory *memory)
{
    bool was_well = !memory->was_unhealthy && memory->suspect.turns == 0;

    return num_max(doubled_ms(memory->suspect.turns, JUDGE_TURN_MAX_MS),
                   judge_start_ms(rules, memory, was_well ? JUDGE_START_MAX_MS : 0));
}

/* The turns of the newest version double only while the start time is unknown. */
static uint64_t newest_turn_ms(const struct machine_rules *rules,
                               const struct machine_memory *memory)
{
    uint64_t guess_ms = doubled_ms(memory->suspect.turns - 1, JUDGE_START_MAX_MS);

    return num_max(JUDGE_PATIENCE_MS, judge_start_ms(rules, memory, guess_ms));
}

uint64_t judge_patience_ms(const struct machine_rules *rules, const struct machine_memory *memory,
                           enum machine_standing standing)
{
    uint64_t start_ms = judge_start_ms(rules, memory, 0);

    if (standing == STANDING_TRIAL)
        return num_max(start_ms, memory->trial.was_unhealthy ? JUDGE_PATIENCE_MS : 0);
    if (standing == STANDING_PROVEN)
        return machine_is_proven_turn(memory) ? proven_turn_ms(rules, memory) : start_ms;
    if (memory->suspect.verdict == VERDICT_NONE) /* the first attempt */
        return memory->was_unhealthy ? JUDGE_PATIENCE_MS : 0;
    return machine_takes_turns(memory) ? newest_turn_ms(rules, memory) : start_ms;
}

static bool is_within_patience(const struct judge *j, uint64_t began_ms)
{
    return began_ms < j->bake.start_ms + j->bake.patience_ms;
}

/* ---- when CMD runs ---- */

static uint64_t pause_between_bakes_ms(const struct judge *j, const struct machine_rules *rules)
{
    if (j->row.failures == 0)
        return rules->heartbeat_ms;
    if (!judge_is_unhealthy(j))
        return JUDGE_PERIOD_MS;

    uint64_t doublings = num_min(j->row.failures - JUDGE_FAILURES_MAX + 1, DOUBLINGS_MAX);

    return num_min((uint64_t)JUDGE_PERIOD_MS << doublings,
                   num_max(rules->heartbeat_ms, JUDGE_PERIOD_MS));
}

/* `last_ms` is when the last run began. If CMD still fails HOPE_MS after the patience of a bake has
 * ended, it runs only as often as between bakes. */
static void plan_run(struct judge *j, const struct machine_rules *rules, uint64_t last_ms)
{
    bool is_hopeless = judge_is_unhealthy(j) && rules->watches &&
                       num_excess(last_ms, j->bake.start_ms) > j->bake.patience_ms + HOPE_MS;

    if (judge_is_baking(j) && !is_hopeless)
        j->run_ms = num_min(last_ms + JUDGE_PERIOD_MS, j->bake.end_ms);
    else if (rules->watches && rules->has_health)
        j->run_ms = num_max(last_ms + pause_between_bakes_ms(j, rules), j->grace_end_ms);
    else
        j->run_ms = MACHINE_NEVER;
}

static void begin_grace(struct judge *j, uint64_t end_ms)
{
    j->grace_end_ms = end_ms;
    j->run_ms = num_max(j->run_ms, end_ms);
}

void judge_begin_bake(struct judge *j, const struct machine_rules *rules, uint64_t patience_ms,
                      uint64_t now_ms)
{
    j->run_ms = j->bake.start_ms = num_max(now_ms, j->grace_end_ms);
    j->bake.end_ms = j->bake.start_ms + rules->bake_ms;
    j->bake.patience_ms = patience_ms;
    j->bake.first_pass_ms = MACHINE_NEVER;
    j->bake.failures = j->bake.inherited = 0;
}

void judge_end_bake(struct judge *j, const struct machine_rules *rules, uint64_t now_ms)
{
    j->is_running = false;
    j->bake.start_ms = MACHINE_NEVER;
    plan_run(j, rules, now_ms);
}

bool judge_allows_change(struct judge *j, const struct machine_rules *rules,
                         struct machine_memory *memory, bool has_run, uint64_t now_ms)
{
    bool has_failed = j->row.failures > 0;

    if (has_failed && memory->suspect.verdict == VERDICT_AGAIN && !machine_takes_turns(memory) &&
        memory->standing == STANDING_PROVEN) {
        memory->suspect.verdict = VERDICT_FAILED; /* the second attempt would show nothing now */
        judge_begin_bake(j, rules, judge_patience_ms(rules, memory, STANDING_PROVEN), now_ms);
        return false;
    }
    memory->was_unhealthy = has_failed || (memory->was_unhealthy && !has_run);
    return true;
}

void judge_take_change(struct judge *j, const struct machine_rules *rules,
                       const struct machine_memory *memory, const struct judge_change *change,
                       uint64_t now_ms)
{
    bool is_first_attempt =
        memory->standing == STANDING_BAKING && memory->suspect.verdict == VERDICT_NONE;
    bool shares_grace =
        change->began_ms < j->grace_end_ms && (change->is_minor || is_first_attempt);
    bool inherits = is_first_attempt && change->before == STANDING_BAKING;
    unsigned inherited =
        inherits ? j->bake.inherited + (unsigned)num_max(j->bake.failures, j->row.failures > 0) : 0;
    uint64_t patience_ms = judge_patience_ms(rules, memory, memory->standing);

    if (change->has_reloaded && !shares_grace)
        begin_grace(j, now_ms + rules->grace_ms);
    if (change->has_reloaded && (!change->is_minor || j->reloaded_ms != MACHINE_NEVER))
        j->reloaded_ms = now_ms;
    if (change->is_minor || memory->standing == STANDING_UNOBSERVED)
        return;
    if (change->patience_end_ms != 0 && is_first_attempt)
        patience_ms = num_min(patience_ms, num_excess(change->patience_end_ms, now_ms));
    judge_begin_bake(j, rules, inherited < JUDGE_FAILURES_MAX ? patience_ms : 0, now_ms);
    j->bake.inherited = inherited;
    j->needed_ms = 0;
    j->row.failures = 0;
}

void judge_start(struct judge *j, const struct machine_rules *rules,
                 const struct machine_memory *memory, uint64_t now_ms)
{
    enum machine_standing standing = memory->standing;
    uint64_t patience_ms = judge_patience_ms(rules, memory, standing);
    bool was_baking = standing == STANDING_BAKING || standing == STANDING_TRIAL ||
                      (standing == STANDING_PROVEN && machine_is_proven_turn(memory));

    *j = (struct judge){.reloaded_ms = MACHINE_NEVER};
    if (memory->options == rules->options)
        j->starts_ms[0] = memory->start_ms;
    judge_end_bake(j, rules, now_ms);
    if (!rules->has_health)
        return;
    /* The machine may be booting. A service that is not up yet must not get a version refused. */
    if (standing == STANDING_BAKING && memory->suspect.verdict == VERDICT_AGAIN)
        patience_ms = num_max(patience_ms, JUDGE_PATIENCE_MS);
    if (was_baking)
        begin_grace(j, now_ms + rules->grace_ms);
    if (was_baking || (standing == STANDING_PROVEN && rules->watches))
        judge_begin_bake(j, rules, patience_ms, now_ms);
}

void judge_begin_run(struct judge *j, uint64_t now_ms)
{
    if (j->run_ms == j->bake.start_ms && judge_is_baking(j)) { /* it counts from its first run */
        j->bake.end_ms += now_ms - j->bake.start_ms;
        j->bake.start_ms = now_ms;
    }
    j->is_running = true;
    j->run_ms = now_ms;
}

/* ---- what the runs add up to ---- */

void judge_count_run(struct judge *j, const struct machine_rules *rules, struct judge_run run)
{
    j->is_running = false;
    if (run.why == NULL) {
        j->row.failures = j->bake.inherited = 0;
        j->row.since_s = 0;
    } else if (j->row.failures++ == 0) {
        j->row.since_s = j->row.since_s != 0 ? j->row.since_s : run.wall_s;
        j->row.why = *run.why;
    }
    if (run.why == NULL && j->reloaded_ms != MACHINE_NEVER) {
        j->needed_ms = num_max(j->run_ms - j->reloaded_ms, 1);
        j->reloaded_ms = MACHINE_NEVER;
    }
    if (!judge_is_baking(j))
        plan_run(j, rules, j->run_ms);
}

static enum judge_ruling go_on(struct judge *j, const struct machine_rules *rules,
                               uint64_t began_ms)
{
    plan_run(j, rules, began_ms);
    return RULING_NONE;
}

/* A whole bake begins with the next run. */
static enum judge_ruling start_over(struct judge *j, const struct machine_rules *rules,
                                    uint64_t began_ms)
{
    j->bake.failures = 0;
    j->bake.end_ms = MACHINE_NEVER;
    plan_run(j, rules, began_ms);
    j->bake.end_ms = j->run_ms + rules->bake_ms;
    return RULING_NONE;
}

static enum judge_ruling end_with(enum judge_ruling ruling, struct judge *j,
                                  const struct machine_rules *rules, uint64_t began_ms)
{
    judge_end_bake(j, rules, began_ms);
    return ruling;
}

/* Files that have passed need no whole bake again. Only three failures in a row count for them. */
static bool needs_whole_bake(const struct machine_memory *memory)
{
    if (memory->standing == STANDING_TRIAL)
        return memory->trial.step != REPORT_STEP_PASSED;
    return memory->standing == STANDING_BAKING || machine_is_proven_turn(memory);
}

static enum judge_ruling rule_on_pass(struct judge *j, const struct machine_rules *rules,
                                      struct machine_memory *memory, uint64_t began_ms)
{
    j->bake.first_pass_ms = num_min(j->bake.first_pass_ms, began_ms);
    if (needs_whole_bake(memory) && began_ms < j->bake.end_ms)
        return go_on(j, rules, began_ms);
    if (j->needed_ms != 0) {
        j->starts_ms[1] = j->starts_ms[0] != 0 ? j->starts_ms[0] : j->needed_ms;
        j->starts_ms[0] = memory->start_ms = j->needed_ms;
        j->needed_ms = 0;
    }
    if (memory->standing == STANDING_TRIAL) { /* CMD goes on until the trial is over */
        j->bake.end_ms = MACHINE_NEVER;
        plan_run(j, rules, began_ms);
        return RULING_PASSED;
    }
    if (memory->standing == STANDING_BAKING)
        return end_with(RULING_PASSED, j, rules, began_ms);
    if (!machine_is_proven_turn(memory))
        return end_with(RULING_NONE, j, rules, began_ms);
    memory->suspect.verdict = VERDICT_AGAIN;
    memory->suspect.turns = 0;
    return end_with(RULING_SECOND_ATTEMPT, j, rules, began_ms);
}

/* Three failures fail a bake, in a row or not, and so does a failure of its last run. */
static bool has_failed_bake(const struct judge *j, const struct machine_memory *memory,
                            uint64_t began_ms)
{
    if (!needs_whole_bake(memory))
        return judge_is_unhealthy(j);
    return j->bake.failures + j->bake.inherited >= JUDGE_FAILURES_MAX || began_ms >= j->bake.end_ms;
}

/* The proven version returns. If there is none, the newest bakes until it passes. */
static enum judge_ruling rule_on_newest(struct judge *j, const struct machine_rules *rules,
                                        struct machine_memory *memory, const struct err *why,
                                        uint64_t began_ms)
{
    judge_blame_newest(memory, memory->version, memory->index, why);
    if (memory->way_back == WAY_BACK_PROVEN)
        return end_with(RULING_FAILED, j, rules, began_ms);
    return rules->watches ? start_over(j, rules, began_ms)
                          : end_with(RULING_NONE, j, rules, began_ms);
}

/* The proven version stays until its turn is over. Then the newest version has its turn. */
static enum judge_ruling rule_on_proven(struct judge *j, const struct machine_rules *rules,
                                        struct machine_memory *memory, uint64_t began_ms)
{
    if (!machine_is_proven_turn(memory))
        return end_with(RULING_NONE, j, rules, began_ms);
    if (is_within_patience(j, began_ms))
        return start_over(j, rules, began_ms);
    judge_blame_proven(j, memory);
    return end_with(RULING_NEWEST_TURN, j, rules, began_ms);
}

static enum judge_ruling rule_on_failure(struct judge *j, const struct machine_rules *rules,
                                         struct machine_memory *memory, const struct err *why,
                                         uint64_t began_ms)
{
    /* While a bake is patient, failures before the first pass do not count. */
    if (j->bake.first_pass_ms == MACHINE_NEVER && is_within_patience(j, began_ms)) {
        j->row.failures = 1;
        return start_over(j, rules, began_ms);
    }
    j->bake.failures++;
    if (!has_failed_bake(j, memory, began_ms))
        return go_on(j, rules, began_ms);
    if (memory->standing == STANDING_TRIAL)
        return end_with(RULING_FAILED, j, rules, began_ms);
    if (memory->standing == STANDING_BAKING)
        return rule_on_newest(j, rules, memory, why, began_ms);
    return rule_on_proven(j, rules, memory, began_ms);
}

enum judge_ruling judge_end_run(struct judge *j, const struct machine_rules *rules,
                                struct machine_memory *memory, struct judge_run run)
{
    uint64_t began_ms = j->run_ms;

    judge_count_run(j, rules, run);
    if (run.why == NULL && memory->standing == STANDING_PROVEN)
        memory->was_unhealthy = false;
    if (!judge_is_baking(j))
        return RULING_NONE;
    if (!needs_whole_bake(memory))
        j->bake.end_ms = MACHINE_NEVER; /* no run is the last */
    return run.why == NULL ? rule_on_pass(j, rules, memory, began_ms)
                           : rule_on_failure(j, rules, memory, run.why, began_ms);
}
