/* What must hold in the simulated fleet: after each step of a machine, and at each tick. */
#include "world.h"

#define RUN_MAX_MS UINT64_C(5000)

bool world_seems_current(const struct world *w, const struct host *h)
{
    const struct report *r = &h->parsed;
    bool is_beside_edit = r->state == REPORT_EDITED && strstr(r->error, "it failed") == NULL;

    return h->stored.len > 0 && (r->state == REPORT_CURRENT || is_beside_edit) &&
           !report_is_gone(r, world_ttl_s(w, h)) && r->inputs[0].stamp == (uint32_t)w->tree &&
           (r->inputs_count == 1 || r->inputs[1].stamp == w->live);
}

bool world_has_tree(const struct world *w, const struct host *h)
{
    int text = w->changes[w->tree].text;

    return h->files.text == text && h->service.loaded.text == text && h->files.live == w->live &&
           h->service.loaded.live == w->live;
}

/* ---- steps ---- */

/* Going back gives the last proven version with the newest live data. */
static void check_going_back(struct world *w, struct host *h)
{
    const struct machine *m = &h->machine;

    if (m->way_back_version != 0 && !h->has_lost_state)
        WORLD_ASSERT(w, h->rendered.text == h->ledger.proven_text);
    if (m->round.choice == CHOICE_SAVED)
        WORLD_ASSERT(w, h->ledger.has_tried_proven && m->round.before == STANDING_BAD);
    else if (m->way_back_version != 0 || m->newest.version != 0)
        WORLD_ASSERT(w, h->rendered.live == h->ledger.seen_live);
    WORLD_ASSERT(w, h->rendered.local == h->way_back.files.local);
}

static void check_delivery(struct world *w, struct host *h)
{
    const struct machine *m = &h->machine;
    bool is_new = h->rendered.text != h->files.text;

    if (m->round.choice >= CHOICE_PROVEN)
        check_going_back(w, h);
    else if (m->round.choice == CHOICE_NEWEST || w->trial_live == 0)
        WORLD_ASSERT(w, h->rendered.live == h->ledger.seen_live);
    if (is_new && m->round.choice == CHOICE_TRIAL) /* a crash must not hide it */
        WORLD_ASSERT(w, h->machine.remembered.standing == STANDING_BAD ||
                            m->round.change == CHANGE_MINOR);
    if (is_new && m->round.choice == CHOICE_TRIAL && m->round.before != STANDING_BAD)
        WORLD_ASSERT(w, m->saved.way_back != WAY_BACK_NONE || m->round.before == STANDING_TRIAL);
}

/* Only a version that the service has loaded, and that CMD has passed with, becomes proven. */
static void check_proof(struct world *w, struct host *h)
{
    int text = w->changes[h->machine.saved.version].text;

    WORLD_ASSERT(w, w->changes[h->machine.saved.version].is_written);
    if (h->service.loaded.text > 0) /* else it has booted on files that somebody had changed */
        WORLD_ASSERT(w, h->service.loaded.text == text && w->changes[text].flaw == FLAW_NONE);
    WORLD_ASSERT(w, h->ledger.passed_ms != MACHINE_NEVER);
    WORLD_ASSERT(w, w->now_ms >= h->service.loaded_ms + h->rules.bake_ms);
    w->changes[text].baked |= world_bit(w, h);
    h->ledger.proven_text = text;
}

/* An edit outlasts all but a change of its own key that the machine keeps. */
static void check_edit(struct world *w, struct host *h)
{
    enum machine_standing standing = h->machine.saved.standing;

    if (h->ledger.owed_edit == 0 ||
        (standing != STANDING_PROVEN && standing != STANDING_UNOBSERVED))
        return;
    if (world_side(w, h->files) != h->ledger.owed_edit)
        h->ledger.owed_edit = 0;
    else if (machine_takes_read(&h->machine))
        WORLD_ASSERT(w, h->edit == h->ledger.owed_edit);
}

void world_check_step(struct world *w, struct host *h)
{
    const struct machine *m = &h->machine;

    if (m->action == ACTION_RENDER)
        h->ledger.has_tried_proven =
            m->round.choice == CHOICE_PROVEN ||
            (m->round.choice == CHOICE_SAVED && h->ledger.has_tried_proven);
    check_edit(w, h);
    if (m->action == ACTION_DELIVER)
        check_delivery(w, h);
    if (m->action == ACTION_PROVE)
        check_proof(w, h);
    if (m->action == ACTION_RECORD && m->saved.standing == STANDING_PROVEN && m->saved.version != 0)
        h->ledger.proven_text = h->rendered.text; /* also a version with the same files */
    if (m->action == ACTION_SAVE && m->round.saves == WAY_BACK_PROVEN)
        WORLD_ASSERT(w, h->ledger.has_just_passed && !h->way_back.exists);
    if (m->action == ACTION_SAVE && m->round.saves != WAY_BACK_NONE && h->files.text > 0)
        WORLD_ASSERT(w, w->changes[h->files.text].is_written || h->has_lost_state);
    if (m->action == ACTION_RELOAD && h->is_reload_due && w->must_stay_up)
        WORLD_ASSERT(w, w->lock.holder == h && w->now_ms < w->lock.end_ms);
    if (m->action == ACTION_PROBE)
        WORLD_ASSERT(w, h->rules.has_health && w->now_ms >= m->health.grace_end_ms);
    if (m->action == ACTION_RELOAD && h->is_reload_due) /* the service waits for that */
        WORLD_ASSERT(w, machine_is_ready(m));
    if (h->way_back.exists && h->way_back.version != 0 && !h->has_lost_state) /* it has no edit */
        WORLD_ASSERT(w, h->way_back.files.text == w->changes[h->way_back.version].text);
}

/* A machine that is well loads a bad version at most twice. */
void world_check_load(struct world *w, struct host *h)
{
    struct ledger *ledger = &h->ledger;
    const struct machine *m = &h->machine;

    if (h->files.text == h->service.loaded.text && h->files.local == h->service.loaded.local)
        return;
    if (h->files.text != h->service.loaded.text)
        ledger->passed_ms = MACHINE_NEVER;
    buf_printf(&ledger->history, "%s%d", ledger->history.len > 0 ? " " : "", h->files.text);
    if (h->files.local % 2 != 0)
        buf_char(&ledger->history, '!');
    if (m->round.choice == CHOICE_TRIAL)
        ledger->excuses++;
    if (m->round.choice != CHOICE_NEWEST || h->files.text == h->service.loaded.text ||
        world_flaw(w, h->files) == FLAW_NONE)
        return;
    if (ledger->version != m->newest.version)
        ledger->loads = ledger->excuses = 0;
    ledger->version = m->newest.version;
    ledger->excuses += machine_alternates(&m->saved);
    WORLD_ASSERT(w, ++ledger->loads <= 2 + ledger->excuses);
}

/* ---- ticks ---- */

static void check_host(struct world *w, struct host *h)
{
    struct ledger *ledger = &h->ledger;
    bool is_alive = h->is_running && w->now_ms >= h->paused_until_ms;
    bool is_current = world_seems_current(w, h) && h->rules.watches;
    bool is_baked = !h->rules.has_health || h->machine.saved.standing == STANDING_PROVEN;
    bool is_on_trial = h->files.text > 0 && !w->changes[h->files.text].is_written;
    bool is_over = !world_has_trial(w) || w->trial.change != h->files.text;
    bool is_stuck = h->machine.other_failure.status != EXIT_FINE || h->has_lost_state ||
                    (restart_lock_is_waiting(&h->machine.restart_lock) &&
                     h->parsed.lock.use == REPORT_LOCK_WAITING);
    uint64_t gone_ms = REPORT_MISSED_HEARTBEATS * h->rules.heartbeat_ms + 1000;

    ledger->false_ms = is_current && !(is_alive && world_has_tree(w, h) && is_baked)
                           ? ledger->false_ms + TICK_MS
                           : 0;
    /* A pull may die after a late heartbeat, before it has seen an edit. */
    WORLD_ASSERT(w, ledger->false_ms <= gone_ms + (is_alive ? 0 : h->rules.heartbeat_ms));
    bool hides = is_current && h->parsed.state == REPORT_CURRENT && (h->edit != 0 || h->has_added);

    ledger->hidden_ms = hides && is_alive ? ledger->hidden_ms + TICK_MS : 0;
    WORLD_ASSERT(w, ledger->hidden_ms <= gone_ms);
    ledger->sick_ms = is_current && h->rules.has_health && !host_is_healthy(w, h) && is_alive
                          ? ledger->sick_ms + TICK_MS
                          : 0;
    WORLD_ASSERT(w, ledger->sick_ms <= gone_ms + HEALTH_FAILURES_MAX * RUN_MAX_MS);
    ledger->stale_ms =
        is_alive && is_on_trial && is_over && !is_stuck ? ledger->stale_ms + TICK_MS : 0;
    WORLD_ASSERT(w, ledger->stale_ms <=
                        (h->rules.has_lock ? 3 : 1) * MACHINE_TRIAL_CONTACT_MS + TICK_MS);
    ledger->down_ms += host_is_healthy(w, h) ? 0 : TICK_MS;
}

static void check_pusher(struct world *w)
{
    const struct change *change = &w->changes[w->pusher.change];

    if (change->flaw != FLAW_NONE &&
        (!flaw_needs_health(change->flaw) || w->hosts[0].rules.has_health))
        WORLD_ASSERT(w,
                     (size_t)__builtin_popcount(change->reached) <= w->pusher.settings.stages[0]);
}

static void check_serving(struct world *w)
{
    unsigned serving = 0;

    for (const struct host *h = w->hosts; h < w->hosts + w->hosts_count; h++)
        serving += host_serves(w, h);
    WORLD_ASSERT(w, serving >= (w->must_stay_up ? w->hosts_count - 1 : w->least_serving));
}

void world_tick(struct world *w)
{
    pusher_tick(w);
    for (unsigned i = 0; i < w->hosts_count; i++) {
        host_tick(w, &w->hosts[i]);
        check_host(w, &w->hosts[i]);
    }
    check_pusher(w);
    check_serving(w);
    w->now_ms += TICK_MS;
}
