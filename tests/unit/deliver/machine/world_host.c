/* One machine of the simulated fleet: what agent.c, actions.c and link.c do, on models. */
#include "side_file.h"
#include "world.h"

#define STEPS_MAX 100 /* without waiting */

static const struct err broken = {.text = "it failed"}, side_edit = {.text = "by hand"};

void host_kill(struct world *w, struct host *h)
{
    h->is_running = false;
    h->ledger.excuses++;
    h->dead_until_ms = w->now_ms + world_below(w, 2) * world_below(w, 30000);
}

void host_reboot(struct world *w, struct host *h, uint64_t off_ms)
{
    host_kill(w, h);
    h->dead_until_ms = w->now_ms + off_ms;
    h->is_booting = true;
    h->service.up_ms = MACHINE_NEVER;
}

void host_fini(struct host *h)
{
    buf_fini(&h->ledger.history);
    buf_fini(&h->report);
    buf_fini(&h->stored);
    report_fini(&h->parsed);
}

static bool is_connected(const struct world *w, const struct host *h)
{
    return w->now_ms >= w->down_until_ms && w->now_ms >= h->cut_until_ms &&
           world_flaw(w, h->service.loaded) != FLAW_NETWORK;
}

static void store_report(struct world *w, struct host *h)
{
    if (!h->is_stored) {
        buf_clear(&h->stored);
        buf_span(&h->stored, buf_as_span(&h->report));
        report_fini(&h->parsed);
        WORLD_ASSERT(w, report_parse(buf_as_span(&h->stored), &h->parsed));
    }
    h->stored_ms = w->now_ms;
    h->is_stored = true;
    h->is_heartbeat_due = false;
}

/* ---- the service ---- */

bool host_serves(const struct world *w, const struct host *h)
{
    const struct service *s = &h->service;

    if (world_flaw(w, s->loaded) == FLAW_DIES &&
        w->now_ms >= s->loaded_ms + h->rules.grace_ms + DIES_MS)
        return false;
    return w->now_ms >= s->up_ms && s->loaded.text >= s->needs_text && s->loaded.local % 2 == 0 &&
           world_flaw(w, s->loaded) != FLAW_HEALTH && world_flaw(w, s->loaded) != FLAW_RELOAD;
}

bool host_is_healthy(const struct world *w, const struct host *h)
{
    return host_serves(w, h) && w->now_ms >= h->service.sick_until_ms;
}

static void load(struct world *w, struct host *h)
{
    world_check_load(w, h);
    if (h->service.loaded.text != h->files.text)
        h->service.loaded_ms = w->now_ms;
    h->service.loaded = h->files;
    h->service.up_ms = w->now_ms + h->service.start_ms;
}

static enum machine_outcome reload(struct world *w, struct host *h)
{
    const struct service *s = &h->service;

    h->delivered = h->files;
    if (!h->is_reload_due)
        return OUTCOME_SAME;
    h->ledger.reloads++;
    if (world_fault(w, 50)) {
        h->may_refuse_good = true;
        h->ledger.excuses++;
        return OUTCOME_FAILED;
    }
    if (world_flaw(w, h->files) == FLAW_RELOAD || w->now_ms < s->reload_fails_until_ms)
        return OUTCOME_FAILED;
    load(w, h);
    h->is_reload_due = false;
    if (h->report.len > 0 && !h->is_stored && is_connected(w, h)) { /* the link does not wait */
        store_report(w, h);
        h->paused_until_ms = w->now_ms + (world_fault(w, 2) ? 1000 : 0); /* a slow reload */
    }
    return OUTCOME_SAME;
}

/* ---- edits by hand ---- */

void host_edit(struct world *w, struct host *h)
{
    if (h->edit != 0 || world_side(w, h->files) == 0)
        return;
    h->edit = world_side(w, h->files);
    h->is_released = false;
    /* An edit of a version that may still fail has no promise, and replaces any earlier one. */
    h->ledger.owed_edit = h->is_running && machine_is_settled(&h->machine) ? h->edit : 0;
}

void host_lose_edit(struct host *h)
{
    h->edit = h->saved_edit = h->ledger.owed_edit = 0;
}

static bool ends_edit(const struct world *w, const struct host *h)
{
    return h->edit != 0 &&
           side_file_loses_edit(h->edit, h->is_released, world_side(w, h->rendered));
}

static void put_edit_back(const struct world *w, struct host *h)
{
    if (!machine_restores_edits(&h->machine) || h->edit != 0 || h->saved_edit == 0 ||
        !side_file_gets_edit_back(h->saved_edit, world_side(w, h->rendered),
                                  h->machine.round.change == CHANGE_BACK))
        return;
    h->edit = h->saved_edit;
    h->is_released = false;
    h->is_reload_due = true;
}

/* ---- actions ---- */

static enum machine_outcome render(struct world *w, struct host *h, bool *is_proven)
{
    const struct machine *m = &h->machine;
    enum choice choice = m->round.choice;
    uint64_t version = choice == CHOICE_TRIAL ? m->newest.trial_version : m->newest.version;

    if (m->saved.way_back != WAY_BACK_NONE && !h->way_back.exists)
        return OUTCOME_MISSING;
    if (choice == CHOICE_SAVED) {
        h->rendered = h->way_back.files;
        return OUTCOME_CHANGED;
    }
    if (choice == CHOICE_PROVEN && h->way_back.files.text <= 0) /* it has no inputs */
        return OUTCOME_SAME;
    h->rendered =
        (struct files){choice == CHOICE_PROVEN ? h->way_back.files.text : w->changes[version].text,
                       h->kept_live != 0 ? h->kept_live : h->way_back.files.live, h->local};
    if (m->newest.version != 0 && h->rules.has_live)
        h->rendered.live = choice == CHOICE_TRIAL ? m->newest.trial_live : m->newest.live;
    if (world_flaw(w, h->rendered) == FLAW_RENDER)
        return OUTCOME_FAILED;
    *is_proven = machine_needs_proof(m) && h->way_back.files.text == h->rendered.text &&
                 h->way_back.files.local == h->local;
    return machine_needs_comparison(m) && !h->is_reload_due && !ends_edit(w, h) &&
                   files_are_equal(h->rendered, h->files)
               ? OUTCOME_SAME
               : OUTCOME_CHANGED;
}

static enum machine_outcome check(struct world *w, struct host *h)
{
    bool is_stale = h->rendered.live != 0 && h->rendered.live < w->retired_live;

    h->ledger.checks++;
    h->ledger.excuses += is_stale;
    if (is_stale || world_flaw(w, h->rendered) == FLAW_CHECK)
        return h->rules.checks_in_place ? OUTCOME_FAILED_IN_PLACE : OUTCOME_FAILED;
    return OUTCOME_SAME;
}

static enum machine_outcome deliver(struct world *w, struct host *h)
{
    struct change *change = &w->changes[h->rendered.text > 0 ? h->rendered.text : 0];

    if (h->machine.round.change == CHANGE_BACK && h->delivered.text != 0 &&
        !files_are_equal(h->delivered, h->files))
        h->is_reload_due = true;
    put_edit_back(w, h);
    if (files_are_equal(h->rendered, h->files) && !ends_edit(w, h))
        return h->is_reload_due ? OUTCOME_CHANGED : OUTCOME_SAME;
    if (w->now_ms < h->busy_until_ms && !machine_is_ready(&h->machine))
        return OUTCOME_BUSY;

    enum machine_outcome outcome = w->now_ms < h->full_until_ms ? OUTCOME_UNABLE : check(w, h);

    if (outcome != OUTCOME_SAME)
        return outcome;
    if (h->rendered.text > 0 && !change->is_written && (change->reached & world_bit(w, h)) == 0) {
        WORLD_ASSERT(w, h->parsed.trial.step == REPORT_STEP_TRYING);
        WORLD_ASSERT(w, h->parsed.trial.id == h->machine.newest.trial_id);
    }
    change->reached |= world_bit(w, h);
    h->edit = ends_edit(w, h) ? 0 : h->edit;
    h->files = h->rendered;
    h->is_reload_due = true;
    return OUTCOME_CHANGED;
}

static enum machine_outcome inspect(struct host *h)
{
    h->is_heartbeat_due = true;
    if (h->delivered.text == 0 || files_are_equal(h->delivered, h->files))
        return OUTCOME_SAME;
    h->must_read = h->must_read || h->files.text == 0;
    return h->files.text == 0 ? OUTCOME_MISSING : OUTCOME_CHANGED;
}

static void write_state(struct host *h, enum machine_action action)
{
    const struct machine *m = &h->machine;
    const struct record rendering = {true, m->saved.version, h->rendered};

    if (action == ACTION_SAVE && m->saved.standing != STANDING_BAKING)
        h->saved_edit = h->is_released ? 0 : h->edit;
    if (action == ACTION_SAVE && m->round.saves != WAY_BACK_NONE) {
        h->way_back = (struct record){true, 0, h->files};
    } else if (action == ACTION_RECORD && m->saved.standing != STANDING_PROVEN) {
        h->candidate = rendering;
    } else if (action == ACTION_RECORD || action == ACTION_PROVE) {
        if (action == ACTION_RECORD)
            h->way_back = rendering;
        else if (h->candidate.exists && h->candidate.version == m->saved.version)
            h->way_back = h->candidate;
        else if (!h->way_back.exists || h->way_back.version != m->saved.version)
            h->way_back = (struct record){true, m->saved.version, h->files};
        h->candidate.exists = false;
    } else if (action == ACTION_REMEMBER) {
        h->saved = m->saved;
        h->way_back.exists = h->way_back.exists && m->saved.way_back != WAY_BACK_NONE;
        h->kept_live = h->rules.has_health || h->way_back.exists ? h->kept_live : 0;
    }
}

static bool can_prove(const struct host *h)
{
    const struct machine *m = &h->machine;

    return (h->candidate.exists && h->candidate.version == m->saved.version) ||
           (h->way_back.exists && h->way_back.version == m->saved.version) ||
           (m->live != 0 && files_are_equal(h->delivered, h->files));
}

static struct machine_event perform(struct world *w, struct host *h, enum machine_action action)
{
    struct machine_event event = {.kind = EVENT_DONE, .why = &broken, .status = EXIT_COMMAND};

    event.has_no_files = h->files.text == 0;
    if (action == ACTION_RENDER)
        event.outcome = render(w, h, &event.is_proven);
    else if (action == ACTION_CHECK)
        event.outcome = h->rules.checks_in_place ? OUTCOME_SAME : check(w, h);
    else if (action == ACTION_DELIVER)
        event.outcome = deliver(w, h);
    else if (action == ACTION_RELOAD)
        event.outcome = reload(w, h);
    else if (action == ACTION_INSPECT)
        event.outcome = inspect(h);
    else if (action == ACTION_PROBE)
        h->probe_end_ms =
            w->now_ms + (world_fault(w, 20) ? world_below(w, 5000) : h->service.run_ms);
    else if (action == ACTION_PROVE && !can_prove(h))
        event.outcome = OUTCOME_UNABLE;
    else
        write_state(h, action);
    event.has_edits = action == ACTION_DELIVER && h->edit != 0;
    event.added = h->has_added ? "a.dpkg-dist" : NULL;
    if (action == ACTION_INSPECT && event.outcome == OUTCOME_SAME && h->delivered.text != 0 &&
        h->edit != 0) {
        event.outcome = OUTCOME_CHANGED;
        event.why = &side_edit;
    }
    return event;
}

static void make_report(struct host *h)
{
    const struct machine *m = &h->machine;
    const struct report_input inputs[] = {{"/web", (uint32_t)m->newest.version, false},
                                          {"/live", (uint32_t)m->newest.live, true}};
    struct buf text = {0};
    struct report report;
    struct err error;

    h->index = m->index;
    if (machine_is_settled(m))
        h->saved_edit = 0;
    if (!machine_report(m, &report, &error))
        return;
    report.key = "/web";
    report.lock.key = h->rules.has_lock ? "/lock" : NULL;
    report.inputs = inputs;
    report.inputs_count = h->rules.has_live ? 2 : 1;
    report_write(&text, &report);
    h->is_stored = h->is_stored && span_eq(buf_as_span(&text), buf_as_span(&h->report));
    h->trying_id = report.trial.step == REPORT_STEP_TRYING ? report.trial.id : 0;
    buf_fini(&h->report);
    h->report = text;
}

static void follow_restart_lock(struct world *w, struct host *h, uint64_t request)
{
    if (request == h->lock_request)
        return;
    if (w->lock.holder == h && w->lock.number == h->lock_number && is_connected(w, h))
        w->lock.end_ms = 0;
    h->lock_number = 0;
    h->lock_request = request;
    h->lock_asked_ms = w->now_ms;
}

/* The process may die before and after each action. */
static void step(struct world *w, struct host *h, struct machine_event event)
{
    const struct machine *m = &h->machine;

    for (int i = 0; h->is_running; i++) {
        enum machine_action action = machine_step(&h->machine, &event, w->now_ms);

        WORLD_ASSERT(w, i < STEPS_MAX);
        if (w->trace != NULL)
            fprintf(w->trace,
                    "%" PRIu64 " host %td: event %d outcome %d -> action %d choice %d; standing %d "
                    "version %" PRIu64 " newest %" PRIu64
                    " verdict %d step %d files %d edit %d gate %d%s\n",
                    w->now_ms, h - w->hosts, event.kind, event.outcome, action, m->round.choice,
                    m->saved.standing, m->saved.version, m->newest.version,
                    m->saved.suspect.verdict, m->saved.trial.step, h->files.text, h->edit,
                    m->restart_lock.state, m->restart_lock.is_held ? " held" : "");
        bool waits = action == ACTION_WAIT || action == ACTION_END;

        if (!waits && world_fault(w, action == ACTION_RELOAD && h->is_reload_due ? 30 : 300)) {
            host_kill(w, h);
            return;
        }
        if (action != ACTION_END)
            follow_restart_lock(w, h, restart_lock_request(&m->restart_lock));
        else if (!m->is_stopping || m->saved.lock.number == 0)
            follow_restart_lock(w, h, 0);
        world_check_step(w, h);
        if (waits) {
            make_report(h);
            return;
        }
        if (action == ACTION_REMEMBER && machine_reports_at_once(m))
            make_report(h);
        event = perform(w, h, action);
        if (action == ACTION_RECORD && h->dies_after_record) {
            h->dies_after_record = false;
            host_kill(w, h);
        }
    }
}

/* ---- the link ---- */

/* One request. */
static void use_link(struct world *w, struct host *h)
{
    uint64_t offer_id =
        world_has_trial(w) && (w->trial.chosen & world_bit(w, h)) != 0 ? w->trial.id : 0;
    uint64_t live = h->rules.has_live ? w->live : 1;
    struct machine_event event = {.read.trial_id = offer_id, .asked_ms = w->now_ms};

    h->must_read = h->must_read || offer_id != h->offer_id;
    if (h->report.len > 0 && (!h->is_stored || h->is_heartbeat_due) && !world_fault(w, 8)) {
        store_report(w, h);
    } else if (machine_takes_read(&h->machine) &&
               (h->rules.watches || h->machine.newest.version == 0) &&
               (h->must_read || (h->seen_index != w->index && w->now_ms >= h->read_ms))) {
        event.kind = EVENT_READ;
        event.read =
            (struct machine_read){.index = w->index,
                                  .server_index = w->index,
                                  .version = (uint64_t)w->tree,
                                  .live = live,
                                  .trial_id = offer_id,
                                  .trial_version = offer_id != 0 ? (uint64_t)w->trial.change : 0,
                                  .trial_live = offer_id == 0        ? 0
                                                : w->trial_live != 0 ? w->trial_live
                                                                     : live};
        h->ledger.seen_live = h->rules.has_live ? live : 0;
        if (h->rules.has_health || h->way_back.exists)
            h->kept_live = h->ledger.seen_live;
        h->offer_id = offer_id;
        h->seen_index = w->index;
        h->must_read = false;
        h->read_ms = w->now_ms + h->rules.interval_ms;
        step(w, h, event);
    } else if (h->offer_id != 0 && w->now_ms >= h->ask_ms) {
        event.kind = EVENT_TRIAL;
        event.has_stored_trying = h->is_stored && h->trying_id == offer_id;
        h->ask_ms = w->now_ms + 500;
        step(w, h, event);
    }
}

/* ---- the locker ---- */

static bool is_next(const struct world *w, const struct host *h)
{
    for (const struct host *other = w->hosts; other < w->hosts + w->hosts_count; other++) {
        if (other->is_running && other->lock_request != 0 && is_connected(w, other) &&
            !other->may_not_lock && other->lock_asked_ms < h->lock_asked_ms)
            return false;
    }
    return true;
}

static void use_locker(struct world *w, struct host *h)
{
    const struct restart_lock *restart_lock = &h->machine.restart_lock;
    struct machine_event event = {.kind = EVENT_LOCK,
                                  .outcome = h->may_not_lock ? OUTCOME_UNABLE : OUTCOME_BUSY,
                                  .why = &broken,
                                  .status = EXIT_SERVER,
                                  .lock_request = h->lock_request,
                                  .asked_ms = w->now_ms};
    bool is_free = w->now_ms >= w->lock.end_ms;
    bool is_own = !is_free && w->lock.holder == h &&
                  w->lock.number == (h->takes_over ? h->saved.lock.number : h->lock_number);

    if (!is_connected(w, h)) {
        if (!restart_lock->is_held || w->now_ms < h->lock_renewed_ms + LOCK_TTL_MS)
            return;
        event.outcome = OUTCOME_MISSING;
    } else if (h->takes_over && !is_own) {
        h->takes_over = false;
        event.outcome = OUTCOME_MISSING;
    } else if (is_free ? !h->may_not_lock && is_next(w, h) : is_own) {
        w->lock.holder = h;
        w->lock.number += is_free;
        event.lock_number = h->lock_number = w->lock.number;
        h->takes_over = false;
        w->lock.end_ms = w->now_ms + LOCK_TTL_MS;
        h->lock_renewed_ms = w->now_ms;
        if (restart_lock->is_held && !is_free)
            return;
        event.outcome = OUTCOME_SAME;
    } else if (restart_lock->is_busy && !h->may_not_lock && w->now_ms % 5000 != 0) {
        return;
    }
    step(w, h, event);
}

/* ---- the process ---- */

static void start(struct world *w, struct host *h)
{
    h->machine = (struct machine){.rules = h->rules,
                                  .saved = h->saved,
                                  .way_back_version = h->way_back.exists ? h->way_back.version : 0,
                                  .index = h->index};
    if (!h->way_back.exists || h->saved.way_back == WAY_BACK_NONE || h->way_back.version != 0)
        h->machine.saved.way_back = h->way_back.exists ? WAY_BACK_PROVEN : WAY_BACK_NONE;
    if (h->files.text == 0 && h->saved.standing != STANDING_UNOBSERVED && h->saved.version != 0)
        h->machine.saved.standing = STANDING_BAD;
    h->is_running = h->must_read = true;
    h->is_stored = false;
    h->lock_request = h->lock_renewed_ms = h->lock_number = 0;
    h->takes_over = h->saved.lock.number != 0;
    h->offer_id = h->ledger.stale_ms = 0; /* a new process waits for the servers again */
    h->delivered = (struct files){0};
    buf_clear(&h->report);
    machine_start(&h->machine, h->is_booting, w->now_ms);
    step(w, h, (struct machine_event){.kind = EVENT_TIME});
}

void host_signal(struct world *w, struct host *h, bool stops)
{
    if (!h->is_running)
        return;
    h->must_read = true;
    h->ledger.excuses += 2;
    h->is_released = h->is_released || !stops;
    h->ledger.owed_edit = stops ? h->ledger.owed_edit : 0;
    step(w, h, (struct machine_event){.kind = stops ? EVENT_STOP : EVENT_HANGUP});
    if (!stops || !h->is_running)
        return;
    WORLD_ASSERT(w, h->machine.action == ACTION_END);
    WORLD_ASSERT(w, h->saved.standing != STANDING_TRIAL);
    if (h->report.len > 0 && is_connected(w, h))
        store_report(w, h);
    host_kill(w, h);
}

static void end_run(struct world *w, struct host *h)
{
    bool passes = host_is_healthy(w, h) && h->service.blips == 0;

    h->service.blips -= h->service.blips > 0;
    h->ledger.runs++;
    h->ledger.has_just_passed = passes;
    if (passes && h->ledger.passed_ms == MACHINE_NEVER)
        h->ledger.passed_ms = h->machine.health.run_ms;
    step(w, h,
         (struct machine_event){.kind = EVENT_PROBED,
                                .outcome = passes ? OUTCOME_SAME : OUTCOME_FAILED,
                                .why = &broken,
                                .wall_s = w->now_ms / 1000,
                                .random = world_below(w, UINT32_MAX)});
}

void host_tick(struct world *w, struct host *h)
{
    if (w->now_ms < h->paused_until_ms || (!h->is_running && w->now_ms < h->dead_until_ms))
        return;
    if (!h->is_running)
        start(w, h);
    if (h->is_running && h->is_booting && machine_is_ready(&h->machine)) {
        h->is_booting = false;
        h->ledger.excuses++;
        load(w, h);
    }
    if (h->is_running && h->machine.health.is_running && w->now_ms >= h->probe_end_ms)
        end_run(w, h);
    if (!is_connected(w, h))
        h->must_read = true;
    else if (h->is_running && !world_fault(w, 2))
        use_link(w, h);
    if (h->is_running && h->lock_request != 0)
        use_locker(w, h);
    for (int i = 0; h->is_running && machine_deadline_ms(&h->machine) <= w->now_ms; i++) {
        WORLD_ASSERT(w, i < 2); /* it does not spin */
        step(w, h, (struct machine_event){.kind = EVENT_TIME});
    }
}
