#include "scripted_fleet.h"

struct world w;

void scripted_setup(void)
{
    w = (struct world){.settings = {.stages = {1}, .stages_count = 1, .wait_ms = WAIT_MS},
                       .changes = {COMMON},
                       .now_ms = 1,
                       .ended_ms = NEVER,
                       .overtaken_ms = NEVER,
                       .interrupt_ms = NEVER};
}

void scripted_teardown(void)
{
    buf_fini(&w.text);
}

static struct report_trial trial_of(const struct machine *m)
{
    uint64_t bake_ms = BAKE_MS + m->slow_ms, for_ms = w.now_ms - m->began_ms;
    uint64_t over_ms = w.ended_ms < w.overtaken_ms ? w.ended_ms : w.overtaken_ms;
    bool has_failed =
        ((m->script == FAILS || m->script == IS_STOPPED) && for_ms >= 3000 + m->slow_ms) ||
        (m->script == FAILS_AFTER_PASSING && for_ms >= bake_ms + 1000);
    const char *error = m->script == IS_STOPPED ? "pull was stopped" : HEALTH;
    struct report_trial trial = {.id = TRIAL,
                                 .error = has_failed ? error : "",
                                 .hint = m->hint,
                                 .was_unhealthy = m->is_unhealthy || m->has_just_got_sick};

    if (m->began_ms == 0 && m->is_chosen && m->script == IS_SAME)
        trial.step = REPORT_STEP_SAME;
    else if (m->began_ms == 0 && m->is_chosen && m->script == DECLINES)
        trial = (struct report_trial){.id = TRIAL, .step = REPORT_STEP_UNHEALTHY, .error = HEALTH};
    else if (m->began_ms == 0) /* what an earlier trial has left */
        trial = (struct report_trial){.id = TRIAL - 1, .step = REPORT_STEP_PASSED};
    else if (m->script == DECLINES_LATE && for_ms >= 1000)
        trial = (struct report_trial){.id = TRIAL, .step = REPORT_STEP_UNHEALTHY, .error = FULL};
    else if (m->script == HANGS || m->script == DIES || (m->keeps_lock_busy && w.now_ms > over_ms))
        trial.step = REPORT_STEP_TRYING;
    else if ((w.now_ms > over_ms && (w.now_ms > over_ms + 500 || w.ended_ms == NEVER)) ||
             (m->script == LEAVES && for_ms >= 5000))
        trial.step = m->cannot_go_back ? REPORT_STEP_FAILED : REPORT_STEP_BACK;
    else if (has_failed)
        trial.step = REPORT_STEP_FAILED;
    else
        trial.step = for_ms >= bake_ms ? REPORT_STEP_PASSED : REPORT_STEP_TRYING;
    return trial;
}

static struct report_lock lock_of(const struct machine *m)
{
    if (m->holds && (m->began_ms == 0 || trial_of(m).step != REPORT_STEP_PASSED))
        return (struct report_lock){LOCK, REPORT_LOCK_HELD, NULL};
    if ((m->is_chosen && w.now_ms < m->lock_ms) || (m->keeps_lock_busy && w.now_ms > w.ended_ms))
        return (struct report_lock){LOCK, REPORT_LOCK_WAITING, "/status/holder"};
    return (struct report_lock){.key = m->has_lock || m->holds ? LOCK : NULL};
}

/* Returns the ttl. */
static uint64_t write_report(struct machine *m, struct buf *out)
{
    const char *slash = strrchr(m->name, '/');
    char directory[32];

    snprintf(directory, sizeof(directory), "%.*s", slash != NULL ? (int)(slash - m->name) : 0,
             m->name);
    m->is_unhealthy = m->is_unhealthy || (m->sick_ms != 0 && w.now_ms >= m->sick_ms);
    if (m->is_chosen && m->began_ms == 0 && m->lock_ms != 0 && w.now_ms >= m->lock_ms)
        m->began_ms = w.now_ms;

    const struct report_input inputs[] = {{.key = COMMON}, {.key = m->own_input}};
    bool is_stuck = m->cannot_go_back && w.now_ms > w.ended_ms;
    const struct report report = {
        .key = COMMON,
        .index = 57,
        .cluster = m->is_foreign ? "other" : "ours",
        .error = is_stuck ? "reload ended with 1" : "",
        .state = is_stuck ? REPORT_FAILED : m->state,
        .unhealthy = {.reason = m->is_unhealthy ? HEALTH : ""},
        .has_health = !m->lacks_health,
        .heartbeat_ms = m->is_single ? 0 : 30000,
        .inputs = inputs + m->lacks_common,
        .inputs_count = (size_t)(1 + (m->own_input != NULL) - m->lacks_common),
        .trial = trial_of(m),
        .template = m->template != NULL ? m->template : directory,
        .lock = lock_of(m),
        .has_two_writers = m->has_two_writers,
        .tries_again = m->tries_again,
    };

    buf_clear(out);
    report_write(out, &report);
    if (m->script == DIES && m->began_ms != 0)
        return REPORT_TTL_S - (w.now_ms - m->began_ms) / 1000;
    return REPORT_TTL_S - (m->is_gone ? 90 : 89);
}

static struct machine *machine_of(const struct fleet_machine *known)
{
    for (size_t i = 0;; i++) {
        if (strcmp(w.machines[i].name, known->name) == 0)
            return &w.machines[i];
    }
}

static enum canary_result choose(const struct canary *c, struct buf *text)
{
    size_t conditions = 0;

    for (size_t i = 0; i < c->chosen_count; i++) {
        struct machine *m = machine_of(c->chosen[i]);

        if (c->chosen[i]->standing != FLEET_LEAVING)
            continue;
        ck_assert_uint_le(++conditions, LIMIT_TXN_CONDITIONS);
        if (m->script == BEGINS_LATE && m->began_ms == 0)
            m->began_ms = w.now_ms;
        (void)write_report(m, text);
        if (!span_eq(buf_as_span(text), buf_as_span(&c->chosen[i]->report)))
            return CANARY_MISMATCH;
    }
    for (size_t i = 0; i < c->chosen_count; i++) {
        struct machine *m = machine_of(c->chosen[i]);
        bool begins = (m->script < IS_SAME || m->script > BEGINS_LATE) && m->lock_ms == 0;

        m->is_chosen = c->chosen[i]->standing != FLEET_LEAVING;
        if (m->is_chosen && begins && (m->began_ms == 0 || m->script == RESTARTS))
            m->began_ms = w.now_ms;
    }
    return w.loses_responses && w.chooses++ % 2 == 0 && w.chooses < 12 ? CANARY_UNKNOWN : CANARY_OK;
}

static void note_holders(struct fleet *fleet, struct buf *text)
{
    char key[64];

    fleet_forget_holders(fleet);
    for (struct machine *m = w.machines; m < w.machines + w.count; m++) {
        if (!m->holds)
            continue;

        uint64_t ttl_s = write_report(m, text);

        snprintf(key, sizeof(key), "/status/%s", m->name);
        fleet_note_holder(fleet, span_of(key), buf_as_span(text), ttl_s);
    }
}

static void serve(struct canary *c, enum canary_action action, struct buf *text)
{
    enum canary_result result = CANARY_OK;

    if (w.now_ms >= w.outage_ms && w.now_ms < w.outage_end_ms) {
        w.renewed_ms = w.now_ms;
        result = CANARY_UNKNOWN;
    } else if (action == CANARY_READ) {
        if (c->reading == c->chosen[0])
            note_holders(c->fleet, text);

        uint64_t ttl_s = write_report(machine_of(c->reading), text);

        canary_take_report(c, buf_as_span(text), ttl_s, w.now_ms);
        return;
    } else if (action == CANARY_END) {
        w.ended_ms = w.now_ms;
    } else if (w.now_ms >= w.overtaken_ms) {
        result = CANARY_OVERTAKEN;
    } else {
        ck_assert_uint_lt(w.now_ms - w.renewed_ms, LIMIT_TRIAL_TTL_S * 1000 / 3);
        w.renewed_ms = w.now_ms;
        c->trial_id = TRIAL;
        w.written_ms = action == CANARY_WRITE ? w.now_ms : 0;
        result = action == CANARY_CHOOSE ? choose(c, text) : CANARY_OK;
    }
    canary_take_result(c, result, w.now_ms);
}

static void make_fleet(struct fleet *fleet, struct buf *text)
{
    SCOPED(transaction) change = {0};
    char key[64];

    for (size_t i = 0; i < CP_COUNT(w.changes) && w.changes[i] != NULL; i++)
        transaction_add(&change, &(struct key_write){.key = span_of(w.changes[i])});
    fleet_init(fleet, "/status", "ours", &change);
    fleet->pushed = SPAN("/cfg");
    fleet_add_report(fleet, SPAN("/status/junk"), SPAN("{"), 0);
    for (size_t i = 0; i < w.count; i++) {
        uint64_t ttl_s = write_report(&w.machines[i], text);

        snprintf(key, sizeof(key), "/status/%s", w.machines[i].name);
        fleet_add_report(fleet, span_of(key), buf_as_span(text), ttl_s);
    }
    fleet_make_pools(fleet);
}

enum exit_status push(struct machine *machines, size_t count)
{
    struct fleet fleet;
    struct canary c;
    struct buf text = {0};
    enum canary_action action;

    w.machines = machines;
    w.count = count;
    make_fleet(&fleet, &text);
    canary_init(&c, &w.settings, &fleet, w.now_ms);
    do {
        if (w.now_ms >= w.interrupt_ms)
            canary_interrupt(&c);
        action = canary_next(&c, w.now_ms);
        buf_span(&w.text, buf_as_span(&c.lines));
        buf_span(&w.text, buf_as_span(&c.warnings));
        c.lines.len = c.warnings.len = 0;
        if (action == CANARY_PAUSE)
            w.now_ms = c.wake_ms;
        else if (action != CANARY_DONE)
            serve(&c, action, &text);
        w.now_ms++;
    } while (action != CANARY_DONE && w.now_ms < 2 * WAIT_MS);

    enum exit_status status = c.status;

    ck_assert(action == CANARY_DONE && (status == EXIT_FINE) == (w.written_ms != 0));
    buf_span(&w.text, buf_as_span(&c.error));
    canary_fini(&c);
    fleet_fini(&fleet);
    buf_fini(&text);
    return status;
}
