/* Simulated fleets under pushes, trials, kills, boots, pauses and outages. In a third of them,
 * people also edit files and add some.
 *
 * FLEET_SEEDS=N runs up to that seed, and FLEET_FIRST=N from that one.
 * FLEET_SEED=N runs one, and prints each step. */
#include "base/mem.h"
#include "test.h"
#include "world.h"

#include <stdio.h>
#include <stdlib.h>

#define SEEDS_DEFAULT 200
#define FAULTS_MS     120000
#define CALM_MS       200000  /* longer than all pauses and the longest retry together */
#define LIMIT_MS      1500000 /* for the longest shift, and for each machine's time with the lock */

static uint64_t number_of(const char *variable, uint64_t fallback)
{
    const char *text = getenv(variable);

    return text != NULL ? strtoull(text, NULL, 10) : fallback;
}

static int make_change(struct world *w, enum flaw flaw)
{
    int change = world_make_change(w, flaw);

    if (flaw == FLAW_NONE && w->tree != 0 && world_below(w, 5) == 0) { /* only a comment changes */
        w->changes[change].text = w->changes[w->tree].text;
        w->changes[change].side = w->changes[w->tree].side;
    }
    return change;
}

/* No rule can find a service that dies after its bake. */
static bool shows_late_deaths(const struct world *w)
{
    for (const struct host *h = w->hosts; h < w->hosts + w->hosts_count; h++) {
        if (h->rules.bake_ms < DIES_MS + 3000)
            return false;
    }
    return true;
}

static enum flaw some_flaw(struct world *w)
{
    enum flaw flaw = world_below(w, 2) == 0   ? FLAW_NONE
                     : world_below(w, 2) == 0 ? FLAW_HEALTH
                                              : (enum flaw)world_below(w, FLAW_NETWORK);

    if (w->has_only_changes && flaw_needs_health(flaw) && !w->hosts[0].rules.has_health)
        return FLAW_NONE;
    return flaw == FLAW_DIES && !shows_late_deaths(w) ? FLAW_HEALTH : flaw;
}

static void set_up(struct world *w)
{
    bool has_health = world_below(w, 5) > 0, has_live = world_below(w, 2) == 0;
    bool has_lock = world_below(w, 2) == 0, has_long_bakes = world_below(w, 3) == 0;

    w->hosts_count = 2 + (unsigned)world_below(w, HOSTS_MAX - 1);
    w->has_only_changes = has_lock && world_below(w, 2) == 0;
    w->has_edits = w->seed % 3 == 1;
    w->live = has_live ? ++w->index : 0;
    for (unsigned i = 0; i < w->hosts_count; i++) {
        struct host *h = &w->hosts[i];

        h->rules =
            (struct machine_rules){.watches = true,
                                   .has_health = has_health,
                                   .has_live = has_live,
                                   .has_lock = has_lock,
                                   .interval_ms = 1000 * world_below(w, 4),
                                   .grace_ms = 1000 * world_below(w, 2),
                                   .bake_ms = 1000 * (has_long_bakes ? 5 : world_below(w, 6)),
                                   .reports = true,
                                   .checks_in_place = world_below(w, 2) == 0,
                                   .options = 1,
                                   .heartbeat_ms = HEARTBEAT_MS};
        h->service.start_ms = h->rules.grace_ms;
        h->may_refuse_good = has_live && h->rules.grace_ms > 0; /* a live change shares a grace */
        if (world_below(w, 6) == 0 && (has_health || !has_lock)) { /* slower than --grace says */
            h->service.start_ms += world_below(w, 8000);
            h->may_refuse_good = true;
        }
    }
    world_write(w, make_change(w, FLAW_NONE));
}

static void disturb_host(struct world *w, struct host *h)
{
    uint64_t until_ms = w->now_ms + world_below(w, 25000);

    h->ledger.excuses++;
    switch (world_below(w, 15)) {
    case 0:
        host_kill(w, h);
        break;
    case 1:
        h->paused_until_ms = until_ms;
        break;
    case 2:
        h->cut_until_ms = until_ms;
        break;
    case 3:
        h->service.sick_until_ms = until_ms;
        h->may_refuse_good = true;
        break;
    case 4:
        h->files = (struct files){.text = EDITED};
        host_lose_edit(h);
        break;
    case 5:
        h->files = (struct files){0};
        host_lose_edit(h);
        break;
    case 6:
        h->service.blips = 1;
        h->may_refuse_good = true;
        break;
    case 7:
        h->service.reload_fails_until_ms = until_ms;
        h->may_refuse_good = true;
        break;
    case 8:
        host_reboot(w, h, until_ms - w->now_ms);
        break;
    case 9:
        h->local += 2; /* then only the saved files can return, and the check may refuse them */
        h->may_refuse_good = true;
        break;
    case 10:
        h->way_back.exists = h->candidate.exists = false;
        h->saved = (struct saved_state){0};
        host_lose_edit(h);
        h->may_refuse_good = h->has_lost_state = true;
        h->ledger.excuses++;
        break;
    case 11:
        h->full_until_ms = until_ms;
        h->may_refuse_good = true;
        break;
    case 12: /* somebody removes the lock, or takes it for a while */
        w->lock.holder = NULL;
        w->lock.end_ms = world_below(w, 2) * until_ms;
        break;
    default:
        host_signal(w, h, world_below(w, 2) == 0);
    }
}

/* The service of a fleet depends on a database. That goes away, or gets a new password, which is
 * pushed at about the same time. */
static void disturb_database(struct world *w)
{
    uint64_t until_ms = w->now_ms + world_below(w, 40000);
    bool has_new_password = world_below(w, 3) == 0 && w->now_ms >= w->down_until_ms;

    if (has_new_password)
        world_write(w, world_make_change(w, FLAW_NONE));
    for (struct host *h = w->hosts; h < w->hosts + w->hosts_count; h++) {
        h->service.sick_until_ms =
            has_new_password ? w->now_ms + (until_ms - w->now_ms) / 4 : until_ms;
        h->service.needs_text = has_new_password ? w->tree : h->service.needs_text;
        h->may_refuse_good = true;
    }
}

/* As an upgrade does. A canary that is stopped goes back without the lock, so it is left alone. */
static void restart_pull(struct world *w, struct host *h)
{
    if (!h->is_running || machine_has_open_trial(&h->saved) ||
        h->saved.trial.step == REPORT_STEP_FAILED)
        return;
    host_signal(w, h, true);
    h->dead_until_ms = w->now_ms + world_below(w, 2000);
}

static void work_by_hand(struct world *w, struct host *h)
{
    if (world_below(w, 3) == 0)
        h->has_added = !h->has_added;
    else
        host_edit(w, h);
}

static void disturb(struct world *w)
{
    if (w->has_edits && world_below(w, 30) == 0)
        work_by_hand(w, &w->hosts[world_below(w, w->hosts_count)]);
    if (w->must_stay_up && world_below(w, 100) == 0)
        restart_pull(w, &w->hosts[world_below(w, w->hosts_count)]);
    if (world_fault(w, 60))
        disturb_host(w, &w->hosts[world_below(w, w->hosts_count)]);
    if (world_fault(w, 1500))
        disturb_database(w);
    if (w->now_ms < w->down_until_ms)
        return;
    if (world_fault(w, 800)) {
        w->down_until_ms = w->now_ms + world_below(w, 20000);
        if (world_has_trial(w)) /* a new leader gives it its time again */
            w->trial.end_ms += w->down_until_ms - w->now_ms;
        if (w->now_ms < w->lock.end_ms)
            w->lock.end_ms += w->down_until_ms - w->now_ms;
    }
    if (world_below(w, 400) == 0)
        world_write(w, make_change(w, some_flaw(w)));
    if (w->hosts[0].rules.has_live && world_below(w, w->seed % 2 == 0 ? 30 : 10) == 0) {
        w->live = ++w->index;
        if (world_below(w, 4) == 0)
            w->retired_live = w->live;
    }
    if (!w->pusher.is_running && world_below(w, 60) == 0)
        pusher_start(w, make_change(w, world_fault(w, 8) ? FLAW_NETWORK : some_flaw(w)));
}

static void run_for(struct world *w, uint64_t ms)
{
    for (uint64_t end_ms = w->now_ms + ms; w->now_ms < end_ms;)
        world_tick(w);
}

static bool is_all(const struct world *w, bool (*is_so)(const struct world *, const struct host *))
{
    for (const struct host *h = w->hosts; h < w->hosts + w->hosts_count; h++) {
        if (!is_so(w, h))
            return false;
    }
    return true;
}

static void run_until_all(struct world *w, bool (*is_so)(const struct world *, const struct host *))
{
    for (uint64_t end_ms = w->now_ms + LIMIT_MS; !is_all(w, is_so) && w->now_ms < end_ms;)
        world_tick(w);
}

static bool is_at_rest(const struct world *w, const struct host *h)
{
    return h->machine.restart_lock.state == RESTART_LOCK_IDLE &&
           !health_verdict_is_baking(&h->machine.health) && !w->pusher.is_running;
}

/* Only a way back that cannot be loaded leaves a machine cut off. Or it has no files, and somebody
 * has removed those of the trial, so that going back changes nothing. */
static bool is_cut_off(const struct world *w, const struct host *h)
{
    return world_flaw(w, h->service.loaded) == FLAW_NETWORK;
}

static bool has_fix(const struct world *w, const struct host *h)
{
    return is_cut_off(w, h) ||
           (world_has_tree(w, h) && world_seems_current(w, h) && host_is_healthy(w, h) &&
            (h->parsed.state == REPORT_EDITED) == (h->edit != 0 || h->has_added) &&
            h->machine.restart_lock.state == RESTART_LOCK_IDLE);
}

/* With CMD passing on the newest version, and without faults, each machine gets there. */
static void check_end(struct world *w, struct host *h)
{
    enum flaw flaw = w->changes[w->changes[w->tree].text].flaw;
    enum flaw loaded = world_flaw(w, h->service.loaded);

    /* Without its state it may have taken bad files, which were never loaded, for its way back. */
    if (h->has_lost_state &&
        (h->way_back.files.text == EDITED || world_flaw(w, h->way_back.files) != FLAW_NONE))
        return;
    if (is_cut_off(w, h)) {
        WORLD_ASSERT(w, h->machine.saved.standing == STANDING_BAD || h->has_lost_state ||
                            (h->way_back.files.text == 0 && h->files.text == 0));
        return;
    }
    if (h->parsed.lock.use == REPORT_LOCK_WAITING) { /* a bad change has stopped at the holder */
        WORLD_ASSERT(w, flaw != FLAW_NONE && w->lock.holder != NULL);
        WORLD_ASSERT(w, w->lock.holder->parsed.state == REPORT_FAILED);
        return;
    }
    if (flaw == FLAW_NONE || (flaw_needs_health(flaw) && !h->rules.has_health)) {
        WORLD_ASSERT(w, world_has_tree(w, h) && world_seems_current(w, h));
        WORLD_ASSERT(w, h->parsed.index >= h->seen_index && h->parsed.fails_since == 0);
    } else {
        /* A canary that cannot go back counts as trying while it attempts the newest version. */
        bool is_failed_canary =
            h->parsed.state == REPORT_TRYING && h->parsed.trial.step == REPORT_STEP_FAILED;

        WORLD_ASSERT(w, h->parsed.state == REPORT_FAILED || is_failed_canary);
        WORLD_ASSERT(w, h->parsed.error[0] != '\0');
        WORLD_ASSERT(w, h->parsed.fails_since != 0);
    }
    /* A machine that was never sick by itself has healed, unless it began with a bad change. */
    if (h->rules.has_health && !h->may_refuse_good && h->ledger.proven_text != 0)
        WORLD_ASSERT(w, loaded == FLAW_NONE || h->machine.other_failure.status != EXIT_FINE);
}

static void run_fleet(struct world *w)
{
    set_up(w);
    run_for(w, 10000);
    if (w->has_only_changes) /* the first files need no lock */
        run_until_all(w, world_seems_current);
    w->must_stay_up = w->has_only_changes;
    w->has_faults = !w->has_only_changes;
    for (uint64_t end_ms = w->now_ms + FAULTS_MS; w->now_ms < end_ms; world_tick(w))
        disturb(w);
    w->has_faults = false;
    run_for(w, CALM_MS / 2);
    for (unsigned i = 0; i < w->hosts_count; i++) {
        struct host *h = &w->hosts[i];

        if (h->may_refuse_good || h->files.text == EDITED) /* these wait for a person */
            host_signal(w, h, false);
    }
    run_for(w, CALM_MS / 2);
    run_until_all(w, is_at_rest);
    run_for(w, 1000); /* for the reports */
    WORLD_ASSERT(w, !w->pusher.is_running);
    for (unsigned i = 0; i < w->hosts_count; i++)
        check_end(w, &w->hosts[i]);

    /* Once the faults have ended, a fix reaches every machine, without the help of a person. */
    world_write(w, world_make_change(w, FLAW_NONE));
    run_until_all(w, has_fix);
    WORLD_ASSERT(w, is_all(w, has_fix));
    for (unsigned i = 0; i < w->hosts_count; i++)
        host_fini(&w->hosts[i]);
}

TEST(fleet_that_ends_during_the_attempt_of_a_failed_canary)
{
    struct world *w = mem_alloc(sizeof(*w));

    *w = (struct world){.seed = 4650, .random = 4650, .now_ms = 1000};
    run_fleet(w);
    mem_free(w);
}

TEST(fleets_stay_safe)
{
    uint64_t only = number_of("FLEET_SEED", 0), written = 0, stopped = 0;
    uint64_t last = only != 0 ? only : number_of("FLEET_SEEDS", SEEDS_DEFAULT);
    uint64_t first = only != 0 ? only : number_of("FLEET_FIRST", 1), count = last - first + 1;
    struct world *w = mem_alloc(sizeof(*w));

    setlinebuf(stdout); /* a failed assertion does not flush the trace */
    for (uint64_t seed = first; seed <= last; seed++) {
        *w = (struct world){
            .seed = seed, .random = seed, .now_ms = 1000, .trace = only != 0 ? stdout : NULL};
        run_fleet(w);
        written += w->written;
        stopped += w->stopped;
    }
    mem_free(w);
    printf("%" PRIu64 " trials were written, and %" PRIu64 " stopped\n", written, stopped);
    ck_assert(only != 0 || (written >= count / 2 && stopped >= count / 2));
}
