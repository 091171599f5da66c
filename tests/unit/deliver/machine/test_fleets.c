/* Simulated fleets under pushes, trials, kills, boots, pauses and outages.
 *
 * FLEET_SEEDS=N runs up to that seed, and FLEET_FIRST=N from that one.
 * FLEET_SEED=N runs one, and prints each step. */
#include "base/mem.h"
#include "test_machines.h"
#include "world.h"

#include <stdio.h>
#include <stdlib.h>

#define SEEDS_DEFAULT 200
#define FAULTS_MS     120000
#define CALM_MS       200000 /* longer than all pauses and the longest retry together */

static uint64_t number_of(const char *variable, uint64_t fallback)
{
    const char *text = getenv(variable);

    return text != NULL ? strtoull(text, NULL, 10) : fallback;
}

static int make_change(struct world *w, enum flaw flaw)
{
    int change = world_make_change(w, flaw);

    if (flaw == FLAW_NONE && w->tree != 0 && world_below(w, 5) == 0) /* only a comment changes */
        w->changes[change].text = w->changes[w->tree].text;
    return change;
}

static enum flaw some_flaw(struct world *w)
{
    return world_below(w, 2) == 0   ? FLAW_NONE
           : world_below(w, 2) == 0 ? FLAW_HEALTH
                                    : (enum flaw)world_below(w, FLAW_NETWORK);
}

static void set_up(struct world *w)
{
    bool has_health = world_below(w, 5) > 0, has_live = world_below(w, 2) == 0;

    w->hosts_count = 2 + (unsigned)world_below(w, HOSTS_MAX - 1);
    w->live = has_live ? ++w->index : 0;
    for (unsigned i = 0; i < w->hosts_count; i++) {
        struct host *h = &w->hosts[i];

        h->rules = (struct machine_rules){.watches = true,
                                          .has_health = has_health,
                                          .has_live = has_live,
                                          .interval_ms = 1000 * world_below(w, 4),
                                          .grace_ms = 1000 * world_below(w, 2),
                                          .bake_ms = 1000 * world_below(w, 6),
                                          .reports = true,
                                          .checks_in_place = world_below(w, 2) == 0,
                                          .options = 1,
                                          .heartbeat_ms = HEARTBEAT_MS};
        h->service.start_ms = h->rules.grace_ms;
        h->may_refuse_good = has_live && h->rules.grace_ms > 0; /* a live change shares a grace */
        if (world_below(w, 6) == 0) { /* it starts more slowly than --grace says */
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
    switch (world_below(w, 13)) {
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
        break;
    case 5:
        h->files = (struct files){0};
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
        h->memory = (struct machine_memory){0};
        h->may_refuse_good = h->has_lost_state = true;
        h->ledger.excuses++;
        break;
    default:
        host_signal(w, h, world_below(w, 2) == 0);
    }
}

static void disturb(struct world *w)
{
    if (world_below(w, 60) == 0)
        disturb_host(w, &w->hosts[world_below(w, w->hosts_count)]);
    if (world_below(w, 3000) == 0) { /* an outage that no version causes */
        uint64_t until_ms = w->now_ms + world_below(w, 40000);

        for (struct host *h = w->hosts; h < w->hosts + w->hosts_count; h++) {
            h->service.sick_until_ms = until_ms;
            h->may_refuse_good = true;
        }
    }
    if (w->now_ms < w->down_until_ms)
        return;
    if (world_below(w, 800) == 0) {
        w->down_until_ms = w->now_ms + world_below(w, 20000);
        if (world_has_trial(w)) /* a new leader gives it its time again */
            w->trial.end_ms += w->down_until_ms - w->now_ms;
    }
    if (world_below(w, 400) == 0)
        world_write(w, make_change(w, some_flaw(w)));
    if (w->hosts[0].rules.has_live && world_below(w, 30) == 0) {
        w->live = ++w->index;
        if (world_below(w, 4) == 0)
            w->retired_live = w->live;
    }
    if (!w->pusher.is_running && world_below(w, 60) == 0)
        pusher_start(w, make_change(w, world_below(w, 8) == 0 ? FLAW_NETWORK : some_flaw(w)));
}

static void run_until(struct world *w, uint64_t end_ms)
{
    while (w->now_ms < end_ms) {
        if (w->has_faults)
            disturb(w);
        world_tick(w);
    }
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
    if (loaded == FLAW_NETWORK) {
        /* Only a way back that cannot be loaded leaves a machine cut off. */
        WORLD_ASSERT(w, h->machine.memory.standing == STANDING_BAD || h->has_lost_state);
        return;
    }
    if (flaw == FLAW_NONE || (flaw == FLAW_HEALTH && !h->rules.has_health)) {
        WORLD_ASSERT(w, world_has_tree(w, h) && world_seems_current(w, h));
        WORLD_ASSERT(w, h->parsed.index >= h->seen_index && h->parsed.fails_since == 0);
    } else {
        WORLD_ASSERT(w, h->parsed.state == REPORT_FAILED && h->parsed.error[0] != '\0');
        WORLD_ASSERT(w, h->parsed.fails_since != 0);
    }
    /* A machine that was never sick by itself has healed, unless it began with a bad change. */
    if (h->rules.has_health && !h->may_refuse_good && h->ledger.proven_text != 0)
        WORLD_ASSERT(w, loaded == FLAW_NONE || h->machine.other_failure.status != EXIT_FINE);
}

static void run_fleet(struct world *w)
{
    set_up(w);
    run_until(w, 10000);
    w->has_faults = true;
    run_until(w, FAULTS_MS);
    w->has_faults = false;
    run_until(w, w->now_ms + CALM_MS / 2);
    for (unsigned i = 0; i < w->hosts_count; i++) {
        struct host *h = &w->hosts[i];

        if (h->may_refuse_good || h->files.text == EDITED) /* these wait for a person */
            host_signal(w, h, false);
    }
    run_until(w, w->now_ms + CALM_MS / 2);
    WORLD_ASSERT(w, !w->pusher.is_running);
    for (unsigned i = 0; i < w->hosts_count; i++) {
        check_end(w, &w->hosts[i]);
        host_fini(&w->hosts[i]);
    }
}

START_TEST(fleets_stay_safe)
{
    uint64_t only = number_of("FLEET_SEED", 0), written = 0, stopped = 0;
    uint64_t last = only != 0 ? only : number_of("FLEET_SEEDS", SEEDS_DEFAULT);
    uint64_t first = only != 0 ? only : number_of("FLEET_FIRST", 1), count = last - first + 1;
    struct world *w = mem_alloc(sizeof(*w));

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
END_TEST

TCase *fleets_cases(void)
{
    TCase *tcase = tcase_create("fleets");

    tcase_add_test(tcase, fleets_stay_safe);
    return tcase;
}
