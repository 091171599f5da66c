/* One machine of the simulated fleet: what agent.c, actions.c and link.c do, on models. */
#include "world.h"

#define STEPS_MAX 100 /* without waiting */

static const struct err broken = {.text = "it failed"};

static unsigned bit_of(const struct world *w, const struct host *h)
{
    return 1U << (h - w->hosts);
}

static bool are_equal(struct files a, struct files b)
{
    return a.text == b.text && a.live == b.live;
}

static enum flaw flaw_of(const struct world *w, struct files files)
{
    return files.text > 0 ? w->changes[files.text].flaw : FLAW_NONE;
}

void host_kill(struct world *w, struct host *h)
{
    h->is_running = false;
    h->dead_until_ms = w->now_ms + world_below(w, 2) * world_below(w, 30000);
}

void host_fini(struct host *h)
{
    buf_fini(&h->report);
    buf_fini(&h->stored);
    report_fini(&h->parsed);
}

static bool is_connected(const struct world *w, const struct host *h)
{
    return w->now_ms >= w->down_until_ms && w->now_ms >= h->cut_until_ms &&
           flaw_of(w, h->loaded) != FLAW_NETWORK;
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

/* ---- actions ---- */

static enum machine_outcome render(struct world *w, struct host *h)
{
    const struct machine *m = &h->machine;
    enum machine_subject subject = m->round.subject;
    uint64_t version = subject == SUBJECT_NEWEST  ? m->newest.version
                       : subject == SUBJECT_TRIAL ? m->newest.trial_version
                                                  : m->memory.version;

    if (subject == SUBJECT_WAY_BACK) {
        WORLD_ASSERT(w, h->has_way_back);
        h->rendered = h->way_back;
        return OUTCOME_CHANGED;
    }
    WORLD_ASSERT(w, m->inputs == INPUTS_HELD);
    if (version == 0) {
        WORLD_ASSERT(w, subject == SUBJECT_LIVE);
        return OUTCOME_MISSING;
    }
    h->rendered = (struct files){w->changes[version].text, h->rules.has_live ? m->newest.live : 0};
    if (flaw_of(w, h->rendered) == FLAW_RENDER)
        return OUTCOME_FAILED;
    return m->round.compares && !h->is_reload_due && are_equal(h->rendered, h->files)
               ? OUTCOME_SAME
               : OUTCOME_CHANGED;
}

static void replace(struct world *w, struct host *h)
{
    struct change *change = &w->changes[h->rendered.text > 0 ? h->rendered.text : 0];

    if (h->rendered.text > 0 && !change->is_written && (change->reached & bit_of(w, h)) == 0) {
        WORLD_ASSERT(w, h->parsed.trial.step == REPORT_STEP_TRYING);
        WORLD_ASSERT(w, h->parsed.trial.id == h->machine.newest.trial_id);
    }
    change->reached |= bit_of(w, h);
    h->files = h->rendered;
    h->is_reload_due = true;
}

static enum machine_outcome deliver(struct world *w, struct host *h)
{
    bool differs = !are_equal(h->rendered, h->files);

    if (differs && flaw_of(w, h->rendered) == FLAW_CHECK)
        return OUTCOME_FAILED;
    if (differs)
        replace(w, h);
    h->delivered = h->files;
    if (!h->is_reload_due)
        return OUTCOME_SAME;
    if (world_fault(w, 30)) {
        host_kill(w, h);
        return OUTCOME_FAILED;
    }
    if (flaw_of(w, h->files) == FLAW_RELOAD || world_fault(w, 50))
        return OUTCOME_RELOAD_FAILED;
    if (h->loaded.text != h->files.text)
        h->loaded_ms = w->now_ms;
    h->loaded = h->files;
    h->is_reload_due = false;
    if (h->report.len > 0 && !h->is_stored && is_connected(w, h)) { /* the link does not wait */
        store_report(w, h);
        h->paused_until_ms = w->now_ms + (world_fault(w, 2) ? 1000 : 0); /* a slow reload */
    }
    return OUTCOME_CHANGED;
}

static enum machine_outcome perform(struct world *w, struct host *h, enum machine_action action)
{
    const struct machine *m = &h->machine;

    if (action == ACTION_RENDER)
        return render(w, h);
    if (action == ACTION_DELIVER)
        return deliver(w, h);
    if (action == ACTION_INSPECT) {
        h->is_heartbeat_due = true;
        if (h->delivered.text == 0 || are_equal(h->delivered, h->files))
            return OUTCOME_SAME;
        return h->files.text == 0 ? OUTCOME_MISSING : OUTCOME_CHANGED;
    }
    if (action == ACTION_SAVE) {
        WORLD_ASSERT(w, h->files.text <= 0 || w->changes[h->files.text].is_written);
        h->has_way_back = true;
        h->way_back = h->files;
        h->way_back_version = m->memory.version;
    } else if (action == ACTION_REMEMBER) {
        h->memory = m->memory;
        h->has_way_back = h->has_way_back && m->has_way_back;
    } else if (action == ACTION_PROBE) {
        h->probe_end_ms = w->now_ms + (world_below(w, 20) == 0 ? world_below(w, 5000) : 0);
    } else {
        h->must_read = true;
    }
    return OUTCOME_SAME;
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
    if (!machine_report(m, &report, &error))
        return;
    report.key = "/web";
    report.inputs = inputs;
    report.inputs_count = h->rules.has_live ? 2 : 1;
    report_write(&text, &report);
    h->is_stored = h->is_stored && span_eq(buf_as_span(&text), buf_as_span(&h->report));
    h->trying_id = report.trial.step == REPORT_STEP_TRYING ? report.trial.id : 0;
    buf_fini(&h->report);
    h->report = text;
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
                    "%" PRIu64
                    " host %td: event %d outcome %d -> action %d subject %d; standing %d "
                    "version %" PRIu64 " newest %" PRIu64 " step %d files %d\n",
                    w->now_ms, h - w->hosts, event.kind, event.outcome, action, m->round.subject,
                    m->memory.standing, m->memory.version, m->newest.version, m->memory.trial.step,
                    h->files.text);
        if (action == ACTION_WAIT || action == ACTION_END) {
            make_report(h);
            return;
        }
        if (world_fault(w, 300))
            host_kill(w, h);
        else
            event = (struct machine_event){.kind = EVENT_DONE,
                                           .outcome = perform(w, h, action),
                                           .why = &broken,
                                           .status = EXIT_COMMAND};
    }
}

/* ---- the link ---- */

/* One request. */
static void use_link(struct world *w, struct host *h)
{
    uint64_t offer_id =
        world_has_trial(w) && (w->trial.chosen & bit_of(w, h)) != 0 ? w->trial.id : 0;
    struct machine_event event = {.read.trial_id = offer_id, .asked_ms = w->now_ms};

    h->must_read = h->must_read || offer_id != h->offer_id;
    if (h->report.len > 0 && (!h->is_stored || h->is_heartbeat_due) && !world_fault(w, 8)) {
        store_report(w, h);
    } else if (machine_takes_read(&h->machine) &&
               (h->must_read || (h->seen_index != w->index && w->now_ms >= h->read_ms))) {
        event.kind = EVENT_READ;
        event.read = (struct machine_read){w->index,
                                           (uint64_t)w->tree,
                                           w->live,
                                           offer_id,
                                           offer_id != 0 ? (uint64_t)w->trial.change : 0,
                                           offer_id != 0 ? w->live : 0};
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

/* ---- the process ---- */

static void start(struct world *w, struct host *h)
{
    h->machine = (struct machine){.rules = h->rules,
                                  .memory = h->memory,
                                  .has_way_back = h->has_way_back,
                                  .way_back_version = h->way_back_version,
                                  .index = h->index};
    h->is_running = h->must_read = true;
    h->is_stored = false;
    h->offer_id = h->stale_ms = 0; /* a new process waits for the servers again */
    h->delivered = (struct files){0};
    buf_clear(&h->report);
    machine_start(&h->machine, w->now_ms);
    step(w, h, (struct machine_event){.kind = EVENT_TIME});
}

void host_signal(struct world *w, struct host *h, bool stops)
{
    if (!h->is_running)
        return;
    h->must_read = true;
    step(w, h, (struct machine_event){.kind = stops ? EVENT_STOP : EVENT_HANGUP});
    if (!stops || !h->is_running)
        return;
    WORLD_ASSERT(w, h->machine.action == ACTION_END);
    WORLD_ASSERT(w, h->memory.standing != STANDING_TRIAL);
    if (h->report.len > 0 && is_connected(w, h))
        store_report(w, h);
    host_kill(w, h);
}

void host_tick(struct world *w, struct host *h)
{
    if (w->now_ms < h->paused_until_ms || (!h->is_running && w->now_ms < h->dead_until_ms))
        return;
    if (!h->is_running)
        start(w, h);
    if (h->is_running && h->machine.is_probing && w->now_ms >= h->probe_end_ms) {
        bool passes = flaw_of(w, h->loaded) != FLAW_HEALTH && w->now_ms >= h->sick_until_ms;

        step(w, h,
             (struct machine_event){.kind = EVENT_PROBED,
                                    .outcome = passes ? OUTCOME_SAME : OUTCOME_FAILED,
                                    .why = &broken});
    }
    if (!is_connected(w, h))
        h->must_read = true;
    else if (h->is_running && !world_fault(w, 2))
        use_link(w, h);
    if (h->is_running && machine_deadline_ms(&h->machine) <= w->now_ms) {
        step(w, h, (struct machine_event){.kind = EVENT_TIME});
        WORLD_ASSERT(w, !h->is_running || machine_deadline_ms(&h->machine) > w->now_ms);
    }
}
