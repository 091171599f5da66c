/* When the files may change under --lock: see restart_lock.h. */
#include "deliver/machine/restart_lock.h"

static bool is_down(const struct restart_lock *l)
{
    return l->state != RESTART_LOCK_IDLE && l->failures >= HEALTH_FAILURES_MAX;
}

static bool may_use_lock(const struct restart_lock *l)
{
    if (!l->is_held)
        return false;
    if (l->state ==
        RESTART_LOCK_WAITING) /* a failing service would keep the lock from the others */
        return l->up_ms != MACHINE_NEVER || l->lock.is_brief;
    if (l->change.is_minor)
        return l->reloads == 0;
    return !l->change.is_new || l->change.replaces_bad_files || l->failures > 0 ||
           l->reloads < RESTART_LOCK_RELOADS_MAX;
}

/* Servers that do not answer delay a machine that is down by one run of CMD. */
static bool awaits_answer(const struct restart_lock *l)
{
    return l->state == RESTART_LOCK_WAITING && l->lock.is_brief && !l->is_busy &&
           l->failures == HEALTH_FAILURES_MAX;
}

static bool is_open(const struct restart_lock *l)
{
    return may_use_lock(l) || (is_down(l) && !awaits_answer(l)) ||
           (l->is_waived && l->change.replaces_bad_files);
}

static void give_back(struct restart_lock *l, enum restart_lock_state state)
{
    l->state = state;
    l->is_held = l->is_busy = false;
}

static void ask(struct restart_lock *l, bool is_brief)
{
    l->state = RESTART_LOCK_WAITING;
    if (!l->is_taking_over) { /* a new request would give that lock back */
        l->request++;
        l->lock = (struct machine_lock){.is_brief = is_brief};
    }
    l->reloads = 0;
    l->up_ms = 0;
}

void restart_lock_start(struct restart_lock *l, const struct machine_rules *rules,
                        struct machine_lock kept)
{
    *l = (struct restart_lock){.deferred = CHOICE_NONE};
    if (!rules->has_lock || kept.number == 0)
        return;
    l->lock = kept;
    l->is_taking_over = true;
    l->request++;
}

bool restart_lock_enter(struct restart_lock *l, struct restart_lock_change change)
{
    l->change = change;
    if (!is_open(l))
        return false;
    l->may_be_fix = false;
    if (may_use_lock(l))
        l->state = RESTART_LOCK_KEEPING;
    else if (l->state == RESTART_LOCK_WAITING)
        give_back(l, RESTART_LOCK_TESTING);
    return true;
}

void restart_lock_defer(struct restart_lock *l, const struct machine_rules *rules,
                        enum choice choice, uint64_t now_ms)
{
    l->may_be_fix = rules->watches && choice == CHOICE_NEWEST && l->change.is_new &&
                    !l->change.replaces_bad_files;
    l->deferred = choice;
    if (l->state == RESTART_LOCK_IDLE) {
        l->state = RESTART_LOCK_TESTING;
        l->since_ms = l->run_ms = l->down_ms = now_ms;
        l->ask_ms = l->may_be_fix ? now_ms + RESTART_LOCK_HEAD_START_MS : 0;
        l->failures = 0;
    }
    if (l->state != RESTART_LOCK_TESTING)
        return;
    if (!rules->has_health)
        ask(l, false);
    else if (l->may_be_fix && l->change.finds_unhealthy)
        ask(l, true);
}

bool restart_lock_conclude(struct restart_lock *l, bool is_judging, uint64_t now_ms)
{
    bool has_deferred = l->deferred != CHOICE_NONE;

    if (now_ms >= l->up_ms)
        l->up_ms = 0;
    if (has_deferred && is_open(l))
        return true;
    if (l->state == RESTART_LOCK_KEEPING && !is_judging && (l->up_ms == 0 || l->lock.is_brief)) {
        give_back(l, RESTART_LOCK_IDLE);
        l->is_waived = false;
        return has_deferred;
    }
    if (restart_lock_is_waiting(l) && !has_deferred)
        give_back(l, RESTART_LOCK_IDLE);
    return false;
}

void restart_lock_take_lock(struct restart_lock *l, const struct machine_rules *rules,
                            const struct saved_state *saved, uint64_t number, uint64_t now_ms)
{
    if (l->is_taking_over) { /* the last pull may have reloaded just before its end */
        l->state = RESTART_LOCK_KEEPING;
        restart_lock_take_delivery(l);
        restart_lock_take_reload(l, rules, saved, now_ms);
    }
    l->lock.number = number;
    l->is_held = true;
    l->is_busy = l->is_taking_over = false;
    if (l->state == RESTART_LOCK_KEEPING)
        l->is_waived = false;
}

void restart_lock_miss_lock(struct restart_lock *l, bool is_busy)
{
    l->is_held = l->is_taking_over = false;
    l->is_busy = is_busy;
    if (l->state == RESTART_LOCK_KEEPING)
        l->is_waived = true;
    else if (l->state == RESTART_LOCK_WAITING && l->lock.is_brief)
        give_back(l, RESTART_LOCK_TESTING);
}

void restart_lock_take_delivery(struct restart_lock *l)
{
    l->up_ms = MACHINE_NEVER;
}

void restart_lock_take_reload(struct restart_lock *l, const struct machine_rules *rules,
                              const struct saved_state *saved, uint64_t now_ms)
{
    l->reloads++;
    l->failures = 0;
    l->is_waived = false;
    l->run_ms = l->down_ms = now_ms;
    l->started_ms =
        now_ms + rules->grace_ms + health_verdict_start_ms(rules, saved, HEALTH_PATIENCE_MS);
    if (!rules->has_health)
        l->up_ms = now_ms + rules->grace_ms;
}

static void count_failure(struct restart_lock *l, uint64_t began_ms)
{
    bool is_last = l->failures + 1 >= HEALTH_FAILURES_MAX;

    if (began_ms < l->started_ms || (is_last && began_ms < l->down_ms))
        return;
    if (++l->failures != HEALTH_FAILURES_MAX || !l->may_be_fix || l->is_taking_over)
        return;
    if (l->state == RESTART_LOCK_TESTING)
        ask(l, true);
    else if (l->state == RESTART_LOCK_WAITING)
        l->lock.is_brief = true;
}

void restart_lock_count_run(struct restart_lock *l, bool has_passed, uint64_t began_ms)
{
    l->run_ms = began_ms + HEALTH_PERIOD_MS;
    l->up_ms = has_passed ? 0 : MACHINE_NEVER;
    if (!has_passed) {
        count_failure(l, began_ms);
        return;
    }
    l->failures = 0;
    l->started_ms = 0;
    if (!restart_lock_is_waiting(l))
        return;
    l->down_ms = l->run_ms + RESTART_LOCK_OUTAGE_MS;
    l->lock.is_brief = false;
    if (l->state == RESTART_LOCK_TESTING && began_ms >= l->ask_ms)
        ask(l, false);
}

/* A single pull stops waiting for a pass once its service is down, because it must end. */
uint64_t restart_lock_run_ms(const struct restart_lock *l, const struct machine_rules *rules)
{
    bool awaits_pass = l->state == RESTART_LOCK_KEEPING && l->up_ms == MACHINE_NEVER &&
                       (rules->watches || !is_down(l));

    return rules->has_health && (restart_lock_is_waiting(l) || awaits_pass) ? l->run_ms
                                                                            : MACHINE_NEVER;
}

uint64_t restart_lock_deadline_ms(const struct restart_lock *l)
{
    return l->state == RESTART_LOCK_KEEPING && l->up_ms != 0 ? l->up_ms : MACHINE_NEVER;
}
