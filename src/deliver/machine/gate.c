/* When the files may change under --lock: see gate.h. */
#include "deliver/machine/gate.h"

static bool is_down(const struct gate *g)
{
    return g->state != GATE_IDLE && g->failures >= JUDGE_FAILURES_MAX;
}

static bool may_use_lock(const struct gate *g)
{
    if (!g->is_held)
        return false;
    if (g->state == GATE_WAITING) /* a failing service would keep the lock from the others */
        return g->up_ms != MACHINE_NEVER;
    if (g->change.is_minor)
        return g->reloads == 0;
    return !g->change.is_new || g->change.replaces_bad_files || g->failures > 0 ||
           g->reloads < GATE_RELOADS_MAX;
}

static bool is_open(const struct gate *g)
{
    return may_use_lock(g) || is_down(g) || (g->is_waived && g->change.replaces_bad_files);
}

static void give_back(struct gate *g, enum gate_state state)
{
    g->state = state;
    g->is_held = g->is_busy = false;
}

static void ask(struct gate *g)
{
    g->state = GATE_WAITING;
    g->request++;
    g->reloads = 0;
    g->up_ms = 0;
}

bool gate_enter(struct gate *g, struct gate_change change)
{
    g->change = change;
    if (!is_open(g))
        return false;
    if (may_use_lock(g))
        g->state = GATE_KEEPING;
    else if (g->state == GATE_WAITING)
        give_back(g, GATE_TESTING);
    return true;
}

void gate_defer(struct gate *g, const struct machine_rules *rules, enum choice choice,
                uint64_t now_ms)
{
    g->deferred = choice;
    if (g->state != GATE_IDLE)
        return;
    g->state = GATE_TESTING;
    g->since_ms = g->run_ms = now_ms;
    g->failures = 0;
    if (!rules->has_health)
        ask(g);
}

bool gate_conclude(struct gate *g, bool is_judging, uint64_t now_ms)
{
    bool has_deferred = g->deferred != CHOICE_NONE;

    if (now_ms >= g->up_ms)
        g->up_ms = 0;
    if (g->state == GATE_KEEPING && !is_judging && g->up_ms == 0) {
        give_back(g, GATE_IDLE);
        g->is_waived = false;
        return has_deferred;
    }
    if (gate_is_waiting(g) && !has_deferred)
        give_back(g, GATE_IDLE);
    return has_deferred && is_open(g);
}

void gate_take_lock(struct gate *g, bool is_held, bool is_busy)
{
    g->is_held = is_held;
    g->is_busy = is_busy;
    if (g->state == GATE_KEEPING)
        g->is_waived = !is_held;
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
    g->run_ms = now_ms;
    g->started_ms = now_ms + rules->grace_ms + judge_start_ms(rules, memory, JUDGE_PATIENCE_MS);
    if (!rules->has_health)
        g->up_ms = now_ms + rules->grace_ms;
}

void gate_count_run(struct gate *g, bool has_passed, uint64_t began_ms)
{
    g->run_ms = began_ms + JUDGE_PERIOD_MS;
    g->up_ms = has_passed ? 0 : MACHINE_NEVER;
    if (!has_passed) {
        g->failures += began_ms >= g->started_ms;
        return;
    }
    g->failures = 0;
    g->started_ms = 0;
    if (g->state == GATE_TESTING)
        ask(g);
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
