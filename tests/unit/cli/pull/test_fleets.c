/* Simulated fleets under pushes, trials, kills, pauses and outages.
 *
 * FLEET_SEEDS=N runs more of them. FLEET_SEED=N runs one, and prints each step. */
#include "base/mem.h"
#include "world.h"

#include <stdio.h>
#include <stdlib.h>

#define SEEDS_DEFAULT 200
#define FAULTS_MS     120000
#define CALM_MS       150000 /* longer than all pauses and the longest retry together */

static uint64_t number_of(const char *variable, uint64_t fallback)
{
    const char *text = getenv(variable);

    return text != NULL ? strtoull(text, NULL, 10) : fallback;
}

static int make_change(struct world *w, enum flaw flaw)
{
    int change = ++w->changes_count;
    bool is_comment = flaw == FLAW_NONE && w->tree != 0 && world_below(w, 5) == 0;

    WORLD_ASSERT(w, change < CHANGES_MAX);
    w->changes[change] =
        (struct change){.text = is_comment ? w->changes[w->tree].text : change, .flaw = flaw};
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
    for (unsigned i = 0; i < w->hosts_count; i++)
        w->hosts[i].rules = (struct machine_rules){.watches = true,
                                                   .has_health = has_health,
                                                   .has_live = has_live,
                                                   .interval_ms = 1000 * world_below(w, 4),
                                                   .grace_ms = 1000 * world_below(w, 2),
                                                   .bake_ms = 1000 * world_below(w, 6),
                                                   .heartbeat_ms = HEARTBEAT_MS};
    world_write(w, make_change(w, FLAW_NONE));
}

static void disturb_host(struct world *w, struct host *h)
{
    uint64_t until_ms = w->now_ms + world_below(w, 25000);

    switch (world_below(w, 8)) {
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
        h->sick_until_ms = until_ms;
        h->may_refuse_good = true;
        break;
    case 4:
        h->files = (struct files){.text = EDITED};
        break;
    case 5:
        h->files = (struct files){0};
        break;
    default:
        host_signal(w, h, world_below(w, 2) == 0);
    }
}

static void disturb(struct world *w)
{
    if (world_below(w, 60) == 0)
        disturb_host(w, &w->hosts[world_below(w, w->hosts_count)]);
    if (w->now_ms < w->down_until_ms)
        return;
    if (world_below(w, 800) == 0) {
        w->down_until_ms = w->now_ms + world_below(w, 20000);
        if (world_has_trial(w)) /* a new leader gives it its time again */
            w->trial.end_ms += w->down_until_ms - w->now_ms;
    }
    if (world_below(w, 400) == 0)
        world_write(w, make_change(w, some_flaw(w)));
    if (w->hosts[0].rules.has_live && world_below(w, 30) == 0)
        w->live = ++w->index;
    if (!w->pusher.is_running && world_below(w, 60) == 0)
        pusher_start(w, make_change(w, world_below(w, 8) == 0 ? FLAW_NETWORK : some_flaw(w)));
}

/* As rollout judges. */
static bool seems_current(const struct world *w, const struct host *h)
{
    const struct report *r = &h->parsed;

    return h->stored.len > 0 && r->state == REPORT_CURRENT &&
           !report_is_gone(r, world_ttl_s(w, h)) && r->inputs[0].stamp == (uint32_t)w->tree &&
           (r->inputs_count == 1 || r->inputs[1].stamp == w->live);
}

static bool has_tree(const struct world *w, const struct host *h)
{
    int text = w->changes[w->tree].text;

    return h->files.text == text && h->loaded.text == text && h->files.live == w->live &&
           h->loaded.live == w->live;
}

static void check_host(struct world *w, struct host *h)
{
    bool is_alive = h->is_running && w->now_ms >= h->paused_until_ms;
    unsigned bit = 1U << (h - w->hosts);
    struct change *loaded = &w->changes[h->loaded.text > 0 ? h->loaded.text : 0];

    if (loaded->flaw == FLAW_NONE && w->now_ms >= h->loaded_ms + h->rules.bake_ms)
        loaded->baked |= bit;

    bool is_baked = !h->rules.has_health || (loaded->baked & bit) != 0;
    bool is_on_trial = h->files.text > 0 && !w->changes[h->files.text].is_written;
    bool is_over = !world_has_trial(w) || w->trial.change != h->files.text;

    h->false_ms = seems_current(w, h) && !(is_alive && has_tree(w, h) && is_baked)
                      ? h->false_ms + TICK_MS
                      : 0;
    WORLD_ASSERT(w, h->false_ms <= REPORT_MISSED_HEARTBEATS * HEARTBEAT_MS + 1000);
    h->stale_ms = is_alive && is_on_trial && is_over ? h->stale_ms + TICK_MS : 0;
    WORLD_ASSERT(w, h->stale_ms <= MACHINE_TRIAL_CONTACT_MS + TICK_MS);
}

static void check_pusher(struct world *w)
{
    const struct change *change = &w->changes[w->pusher.change];

    if (change->flaw != FLAW_NONE && (change->flaw != FLAW_HEALTH || w->hosts[0].rules.has_health))
        WORLD_ASSERT(w,
                     (size_t)__builtin_popcount(change->reached) <= w->pusher.settings.stages[0]);
}

static void run_until(struct world *w, uint64_t end_ms)
{
    for (; w->now_ms < end_ms; w->now_ms += TICK_MS) {
        if (w->has_faults)
            disturb(w);
        pusher_tick(w);
        for (unsigned i = 0; i < w->hosts_count; i++) {
            host_tick(w, &w->hosts[i]);
            check_host(w, &w->hosts[i]);
        }
        check_pusher(w);
    }
}

static void check_end(struct world *w, struct host *h)
{
    enum flaw flaw = w->changes[w->changes[w->tree].text].flaw;

    if (h->loaded.text > 0 && w->changes[h->loaded.text].flaw == FLAW_NETWORK) {
        /* Only a way back that cannot be loaded leaves a machine cut off. */
        WORLD_ASSERT(w, h->files.text > 0 && w->changes[h->files.text].flaw == FLAW_RELOAD);
        return;
    }
    if (flaw == FLAW_NONE || (flaw == FLAW_HEALTH && !h->rules.has_health)) {
        WORLD_ASSERT(w, has_tree(w, h) && seems_current(w, h) && h->parsed.index >= h->seen_index);
    } else {
        WORLD_ASSERT(w, h->parsed.state == REPORT_FAILED && h->parsed.error[0] != '\0');
        WORLD_ASSERT(w, h->files.text <= 0 || w->changes[h->files.text].is_written);
    }
    /* A machine that was never sick by itself has healed, unless it began with a bad change. */
    if (h->rules.has_health && !h->may_refuse_good && h->has_way_back && h->loaded.text > 0)
        WORLD_ASSERT(w, w->changes[h->loaded.text].flaw == FLAW_NONE);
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
    struct world *w = mem_alloc(sizeof(*w));

    for (uint64_t seed = only != 0 ? only : 1; seed <= last; seed++) {
        *w = (struct world){
            .seed = seed, .random = seed, .now_ms = 1000, .trace = only != 0 ? stdout : NULL};
        run_fleet(w);
        written += w->written;
        stopped += w->stopped;
    }
    mem_free(w);
    printf("%" PRIu64 " trials were written, and %" PRIu64 " stopped\n", written, stopped);
    ck_assert(only != 0 || (written >= last / 2 && stopped >= last / 2));
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("fleets");
    TCase *tcase = tcase_create("seeds");

    tcase_add_test(tcase, fleets_stay_safe);
    suite_add_tcase(suite, tcase);

    SRunner *runner = srunner_create(suite);

    srunner_run_all(runner, CK_ENV);

    int failed = srunner_ntests_failed(runner);

    srunner_free(runner);
    return failed > 0;
}
