/* When the files may change under --lock: see gate.h. */
#include "deliver/machine/restart_lock.h"

static bool is_down(const struct gate *g)
{
    return g->state != GATE_IDLE && g->failures >= JUDGE_FAILURES_MAX;
}

static bool may_use_lock(const struct gate *g)
{
    if (!g->is_held)
        return false;
    if (g->state == GATE_WAITING) /* a failing service would keep the lock from the others */
        return g->up_ms != MACHINE_NEVER || g->lock.is_brief;
    if (g->change.is_minor)
        return g->reloads == 0;
    return !g->change.is_new || g->change.replaces_bad_files || g->failures > 0 ||
           g->reloads < GATE_RELOADS_MAX;
}

/* Servers that do not answer delay a machine that is down by one run of CMD. */
static bool awaits_answer(const struct gate *g)
{
    return g->state == GATE_WAITING && g->lock.is_brief && !g->is_busy &&
           g->failures == JUDGE_FAILURES_MAX;
}

static bool is_open(const struct gate *g)
{
    return may_use_lock(g) || (is_down(g) && !awaits_answer(g)) ||
           (g->is_waived && g->change.replaces_bad_files);
}

static void give_back(struct gate *g, enum gate_state state)
{
    g->state = state;
    g->is_held = g->is_busy = false;
}

static void ask(struct gate *g, bool is_brief)
{
    g->state = GATE_WAITING;
    if (!g->is_taking_over) { /* a new request would give that lock back */
        g->request++;
        g->lock = (struct machine_lock){.is_brief = is_brief};
    }
    g->reloads = 0;
    g->up_ms = 0;
}

void gate_start(struct gate *g, const struct machine_rules *rules, struct machine_lock kept)
{
    *g = (struct gate){.deferred = CHOICE_NONE};
    if (!rules->has_lock || kept.number == 0)
        return;
    g->lock = kept;
    g->is_taking_over = true;
    g->request++;
}

bool gate_enter(struct gate *g, struct gate_change change)
{
    g->change = change;
    if (!is_open(g))
        return false;
    g->may_be_fix = false;
    if (may_use_lock(g))
        g->state = GATE_KEEPING;
    else if (g->state == GATE_WAITING)
        give_back(g, GATE_TESTING);
    return true;
}

void gate_defer(struct gate *g, const struct machine_rules *rules, enum choice choice,
                uint64_t now_ms)
{
    g->may_be_fix = rules->watches && choice == CHOICE_NEWEST && g->change.is_new &&
                    !g->change.replaces_bad_files;
    g->deferred = choice;
    if (g->state == GATE_IDLE) {
        g->state = GATE_TESTING;
        g->since_ms = g->run_ms = g->down_ms = now_ms;
        g->ask_ms = g->may_be_fix ? now_ms + GATE_HEAD_START_MS : 0;
        g->failures = 0;
    }
    if (g->state != GATE_TESTING)
        return;
    if (!rules->has_health)
        ask(g, false);
    else if (g->may_be_fix && g->change.finds_unhealthy)
        ask(g, true);
}

bool gate_conclude(struct gate *g, bool is_judging, uint64_t now_ms)
{
    bool has_deferred = g->deferred != CHOICE_NONE;

    if (now_ms >= g->up_ms)
        g->up_ms = 0;
    if (has_deferred && is_open(g))
        return true;
    if (g->state == GATE_KEEPING && !is_judging && (g->up_ms == 0 || g->lock.is_brief)) {
        give_back(g, GATE_IDLE);
        g->is_waived = false;
        return has_deferred;
    }
    if (gate_is_waiting(g) && !has_deferred)
        give_back(g, GATE_IDLE);
    return false;
}

void gate_take_lock(struct gate *g, const struct machine_rules *rules,
                    const struct machine_memory *memory, uint64_t number, uint64_t now_ms)
{
    if (g->is_taking_over) { /* the last pull may have reloaded just before its end */
        g->state = GATE_KEEPING;
        gate_take_delivery(g);
        gate_take_reload(g, rules, memory, now_ms);
    }
    g->lock.number = number;
    g->is_held = true;
    g->is_busy = g->is_taking_over = false;
    if (g->state == GATE_KEEPING)
        g->is_waived = false;
}

void gate_miss_lock(struct gate *g, bool is_busy)
{
    g->is_held = g->is_taking_over = false;
    g->is_busy = is_busy;
    if (g->state == GATE_KEEPING)
        g->is_waived = true;
    else if (g->state == GATE_WAITING && g->lock.is_brief)
        give_back(g, GATE_TESTING);
}

void gate_take_delivery(struct gate *g)
{
    g->up_ms = MACHINE_NEVER;
}

void gate_take_reload(struct gate *g, const struct machine_rules *rules,
                      const struct machine_memory *memory, uint64_t now_ms)
{
    g->reloads++;
    g->failures = 0;
    g->is_waived = false;
    g->run_ms = g->down_ms = now_ms;
    g->started_ms = now_ms + rules->grace_ms + judge_start_ms(rules, memory, JUDGE_PATIENCE_MS);
    if (!rules->has_health)
        g->up_ms = now_ms + rules->grace_ms;
}

static void count_failure(struct gate *g, uint64_t began_ms)
{
    bool is_last = g->failures + 1 >= JUDGE_FAILURES_MAX;

    if (began_ms < g->started_ms || (is_last && began_ms < g->down_ms))
        return;
    if (++g->failures != JUDGE_FAILURES_MAX || !g->may_be_fix || g->is_taking_over)
        return;
    if (g->state == GATE_TESTING)
        ask(g, true);
    else if (g->state == GATE_WAITING)
        g->lock.is_brief = true;
}

void gate_count_run(struct gate *g, bool has_passed, uint64_t began_ms)
{
    g->run_ms = began_ms + JUDGE_PERIOD_MS;
    g->up_ms = has_passed ? 0 : MACHINE_NEVER;
    if (!has_passed) {
        count_failure(g, began_ms);
        return;
    }
    g->failures = 0;
    g->started_ms = 0;
    if (!gate_is_waiting(g))
        return;
    g->down_ms = g->run_ms + GATE_OUTAGE_MS;
    g->lock.is_brief = false;
    if (g->state == GATE_TESTING && began_ms >= g->ask_ms)
        ask(g, false);
}

/* A single pull stops waiting for a pass once its service is down, because it must end. */
uint64_t gate_run_ms(const struct gate *g, const struct machine_rules *rules)
{
    bool awaits_pass =
        g->state == GATE_KEEPING && g->up_ms == MACHINE_NEVER && (rules->watches || !is_down(g));

    return rules->has_health && (gate_is_waiting(g) || awaits_pass) ? g->run_ms : MACHINE_NEVER;
}

uint64_t gate_deadline_ms(const struct gate *g)
{
    return g->state == GATE_KEEPING && g->up_ms != 0 ? g->up_ms : MACHINE_NEVER;
}
