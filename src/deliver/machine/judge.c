/* When CMD runs, and who is to blame if it fails: see judge.h. */
#include "deliver/machine/judge.h"

#include "base/num.h"

#define HOPE_MS       (UINT64_C(2) * JUDGE_PATIENCE_MAX_MS)
#define DOUBLINGS_MAX 20 /* of a second: more than the longest heartbeat */

/* ---- verdicts ---- */

bool judge_blame(struct machine_memory *memory, uint64_t version, uint64_t index,
                 const struct err *why)
{
    enum machine_verdict before = memory->suspect.verdict;

    if (memory->way_back != WAY_BACK_PROVEN || before == VERDICT_KEPT)
        memory->suspect.verdict = VERDICT_KEPT;
    else if (before == VERDICT_SECOND_ATTEMPT)
        memory->suspect.verdict = VERDICT_REFUSED;
    else
        memory->suspect.verdict = VERDICT_FAILED_ONCE;
    if (before == VERDICT_NONE)
        memory->suspect.patience_ms = 0;
    memory->suspect.version = version;
    memory->suspect.index = index;
    memory->suspect.why = *why;
    return memory->suspect.verdict != VERDICT_KEPT;
}

void judge_keep_newest(struct machine_memory *memory)
{
    memory->suspect.verdict = VERDICT_KEPT;
    if (memory->suspect.index > 1) /* the trouble is older than this change */
        memory->fails_since = num_min(memory->fails_since, memory->suspect.index - 1);
}

uint64_t judge_patience_ms(const struct machine_memory *memory, enum machine_standing standing)
{
    enum machine_verdict verdict = memory->suspect.verdict;

    if (standing == STANDING_TRIAL)
        return memory->trial.was_unhealthy ? JUDGE_PATIENCE_MS : 0;
    if (standing == STANDING_PROVEN && verdict == VERDICT_FAILED_ONCE)
        return memory->was_unhealthy ? JUDGE_PATIENCE_MS : JUDGE_PATIENCE_MAX_MS;
    if (standing != STANDING_BAKING || verdict == VERDICT_KEPT)
        return 0;
    if (verdict == VERDICT_SECOND_ATTEMPT)
        return memory->suspect.patience_ms;
    return memory->was_unhealthy ? JUDGE_PATIENCE_MS : 0;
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

/* `last_ms` is when the last run began. A bake that still fails after HOPE_MS slows down. */
static void plan_run(struct judge *j, const struct machine_rules *rules, uint64_t last_ms)
{
    bool is_hopeless =
        judge_is_unhealthy(j) && rules->watches && num_excess(last_ms, j->bake.start_ms) > HOPE_MS;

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
    j->bake.failures = 0;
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

    if (has_failed && memory->suspect.verdict == VERDICT_SECOND_ATTEMPT &&
        memory->standing == STANDING_PROVEN) {
        memory->suspect.verdict = VERDICT_FAILED_ONCE; /* the attempt would show nothing now */
        judge_begin_bake(j, rules, judge_patience_ms(memory, STANDING_PROVEN), now_ms);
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
    unsigned failures = shares_grace && change->before == STANDING_BAKING ? j->bake.failures : 0;
    uint64_t patience_ms = judge_patience_ms(memory, memory->standing);

    if (change->has_reloaded && !shares_grace)
        begin_grace(j, now_ms + rules->grace_ms);
    if (change->is_minor || memory->standing == STANDING_UNOBSERVED)
        return;
    if (change->patience_end_ms != 0)
        patience_ms = num_min(patience_ms, num_excess(change->patience_end_ms, now_ms));
    judge_begin_bake(j, rules, patience_ms, now_ms);
    j->bake.failures = failures;
}

void judge_start(struct judge *j, const struct machine_rules *rules,
                 const struct machine_memory *memory, uint64_t now_ms)
{
    enum machine_standing standing = memory->standing;
    uint64_t patience_ms = judge_patience_ms(memory, standing);
    bool was_baking = standing == STANDING_BAKING || standing == STANDING_TRIAL ||
                      (standing == STANDING_PROVEN && patience_ms > 0);

    *j = (struct judge){0};
    judge_end_bake(j, rules, now_ms);
    if (!rules->has_health)
        return;
    /* The start may be a boot, which must not be the failure that refuses a version. */
    if (standing == STANDING_BAKING && memory->suspect.verdict == VERDICT_SECOND_ATTEMPT)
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
        j->row.failures = 0;
    } else if (j->row.failures++ == 0) {
        j->row.since_s = run.wall_s;
        j->row.why = *run.why;
    }
    if (!judge_is_baking(j))
        plan_run(j, rules, j->run_ms);
}

/* A whole bake begins with the next run. */
static void start_over(struct judge *j, const struct machine_rules *rules, uint64_t began_ms)
{
    j->bake.end_ms = MACHINE_NEVER;
    plan_run(j, rules, began_ms);
    j->bake.end_ms = j->run_ms + rules->bake_ms;
}

/* A watching machine waits for these files to pass. A single pull ends. */
static enum judge_ruling bake_again(struct judge *j, const struct machine_rules *rules,
                                    uint64_t began_ms)
{
    j->bake.failures = 0;
    if (rules->watches)
        start_over(j, rules, began_ms);
    else
        judge_end_bake(j, rules, began_ms);
    return RULING_NONE;
}

static enum judge_ruling rule_on_pass(struct judge *j, const struct machine_rules *rules,
                                      struct machine_memory *memory, uint64_t began_ms)
{
    bool is_proven = memory->standing == STANDING_PROVEN;
    bool earns_attempt = is_proven && memory->suspect.verdict == VERDICT_FAILED_ONCE;

    j->bake.first_pass_ms = num_min(j->bake.first_pass_ms, began_ms);
    if (began_ms < j->bake.end_ms && (!is_proven || earns_attempt)) {
        plan_run(j, rules, began_ms);
        return RULING_NONE;
    }
    if (memory->standing == STANDING_TRIAL) { /* failures still count until the trial is over */
        j->bake.end_ms = MACHINE_NEVER;
        plan_run(j, rules, began_ms);
        return RULING_PASSED;
    }
    if (earns_attempt) {
        memory->suspect.verdict = VERDICT_SECOND_ATTEMPT;
        memory->suspect.patience_ms =
            num_min(j->bake.first_pass_ms - j->bake.start_ms, JUDGE_PATIENCE_MAX_MS);
    }
    judge_end_bake(j, rules, began_ms);
    return earns_attempt ? RULING_SECOND_ATTEMPT : is_proven ? RULING_NONE : RULING_PASSED;
}

static enum judge_ruling rule_on_failure(struct judge *j, const struct machine_rules *rules,
                                         struct machine_memory *memory, const struct err *why,
                                         uint64_t began_ms)
{
    bool is_proven = memory->standing == STANDING_PROVEN;
    bool earns_attempt = is_proven && memory->suspect.verdict == VERDICT_FAILED_ONCE;
    bool has_never_passed = j->bake.first_pass_ms == MACHINE_NEVER;

    if (has_never_passed && began_ms < j->bake.start_ms + j->bake.patience_ms) {
        start_over(j, rules, began_ms);
        return RULING_NONE;
    }
    if (earns_attempt && has_never_passed && memory->was_unhealthy) {
        judge_keep_newest(memory);
        judge_end_bake(j, rules, began_ms);
        return RULING_KEEP_NEWEST;
    }
    if (earns_attempt && has_never_passed)
        return bake_again(j, rules, began_ms);
    if (is_proven && !earns_attempt)
        j->bake.end_ms = MACHINE_NEVER;
    if (++j->bake.failures < JUDGE_FAILURES_MAX && began_ms < j->bake.end_ms) {
        plan_run(j, rules, began_ms);
        return RULING_NONE;
    }
    if (earns_attempt || (memory->standing == STANDING_BAKING &&
                          !judge_blame(memory, memory->version, memory->index, why)))
        return bake_again(j, rules, began_ms);
    judge_end_bake(j, rules, began_ms);
    return is_proven ? RULING_NONE : RULING_FAILED;
}

enum judge_ruling judge_end_run(struct judge *j, const struct machine_rules *rules,
                                struct machine_memory *memory, struct judge_run run)
{
    uint64_t began_ms = j->run_ms;

    judge_count_run(j, rules, run);
    if (run.why == NULL && memory->standing == STANDING_PROVEN)
        memory->was_unhealthy = false;
    if (run.why == NULL && memory->standing == STANDING_BAD &&
        memory->suspect.verdict == VERDICT_FAILED_ONCE) {
        memory->suspect.verdict = VERDICT_SECOND_ATTEMPT;
        return RULING_SECOND_ATTEMPT;
    }
    if (!judge_is_baking(j))
        return RULING_NONE;
    return run.why == NULL ? rule_on_pass(j, rules, memory, began_ms)
                           : rule_on_failure(j, rules, memory, run.why, began_ms);
}
