/* push --canary in the simulated fleet, and the servers' side of its trial. */
#include "base/proto/limits.h"
#include "world.h"

#include <stdio.h>
#include <string.h>

static struct host *host_of(struct world *w, const struct fleet_machine *machine)
{
    return &w->hosts[machine->key[strlen(machine->key) - 1] - '0'];
}

static void note_holders(struct world *w)
{
    fleet_forget_holders(&w->pusher.fleet);
    for (unsigned i = 0; i < w->hosts_count; i++) {
        char key[32];

        snprintf(key, sizeof(key), "/status/web/%u", i);
        fleet_note_holder(&w->pusher.fleet, span_of(key), buf_as_span(&w->hosts[i].stored),
                          world_ttl_s(w, &w->hosts[i]));
    }
}

void pusher_start(struct world *w, int change)
{
    struct key_write write = {.key = SPAN("/web"), .is_dir = true};

    w->pusher.is_running = true;
    w->pusher.base = w->tree;
    w->pusher.change = change;
    w->pusher.settings = (struct canary_settings){.stages = {1 + world_below(w, 2), 4},
                                                  .stages_count = 1 + world_below(w, 2),
                                                  .wait_ms = 60000};
    fleet_init(&w->pusher.fleet, "/status", "",
               &(struct transaction){.writes = &write, .count = 1});
    for (unsigned i = 0; i < w->hosts_count; i++) {
        char key[32];

        snprintf(key, sizeof(key), "/status/web/%u", i);
        fleet_add_report(&w->pusher.fleet, span_of(key), buf_as_span(&w->hosts[i].stored),
                         world_ttl_s(w, &w->hosts[i]));
    }
    fleet_make_pools(&w->pusher.fleet);
    canary_init(&w->pusher.canary, &w->pusher.settings, &w->pusher.fleet, w->now_ms);
}

void pusher_kill(struct world *w)
{
    if (!w->pusher.is_running)
        return;
    w->pusher.is_running = false;
    canary_fini(&w->pusher.canary);
    fleet_fini(&w->pusher.fleet);
}

static enum canary_result start_trial(struct world *w)
{
    if (w->pusher.base != w->tree)
        return CANARY_OVERTAKEN;
    if (world_has_trial(w) && w->trial.change != w->pusher.change)
        return CANARY_REFUSED;
    if (!world_has_trial(w)) {
        w->trial.id = ++w->index;
        w->trial.base = w->tree;
        w->trial.change = w->pusher.change;
        w->trial.chosen = 0;
    }
    w->trial.end_ms = w->now_ms + (uint64_t)LIMIT_TRIAL_TTL_S * 1000;
    w->pusher.canary.trial_id = w->trial.id;
    return CANARY_OK;
}

static enum canary_result choose(struct world *w)
{
    const struct canary *c = &w->pusher.canary;
    unsigned chosen = 0;

    for (size_t i = 0; i < c->chosen_count; i++) {
        const struct host *h = host_of(w, c->chosen[i]);

        if (c->chosen[i]->standing != FLEET_LEAVING)
            chosen |= 1U << (h - w->hosts);
        else if (!span_eq(buf_as_span(&h->stored), buf_as_span(&c->chosen[i]->report)))
            return CANARY_MISMATCH;
    }
    w->trial.chosen = chosen;
    return CANARY_OK;
}

static enum canary_result serve(struct world *w, enum canary_action action)
{
    bool is_own = w->trial.id == w->pusher.canary.trial_id;

    if (action == CANARY_START)
        return start_trial(w);
    if (action == CANARY_END) {
        w->trial.id = is_own ? 0 : w->trial.id;
        return CANARY_OK;
    }
    if (w->pusher.base != w->tree)
        return CANARY_OVERTAKEN;
    if (action == CANARY_WRITE) {
        const struct change *change = &w->changes[w->pusher.change];

        /* Without --health, only the other flaws can show. */
        WORLD_ASSERT(w, change->flaw == FLAW_NONE ||
                            (flaw_needs_health(change->flaw) && !w->hosts[0].rules.has_health));
        world_write(w, w->pusher.change);
        w->written++;
        return CANARY_OK;
    }
    if (!is_own || !world_has_trial(w))
        return CANARY_EXPIRED;
    w->trial.end_ms = w->now_ms + (uint64_t)LIMIT_TRIAL_TTL_S * 1000;
    return action == CANARY_CHOOSE ? choose(w) : CANARY_OK;
}

void pusher_tick(struct world *w)
{
    struct canary *c = &w->pusher.canary;

    /* Machines get their turn between any two requests. */
    while (w->pusher.is_running && w->now_ms >= w->pusher.stalled_until_ms) {
        enum canary_action action = canary_next(c, w->now_ms);

        if (action == CANARY_DONE) {
            WORLD_ASSERT(w, c->status != EXIT_FINE || w->changes[w->pusher.change].is_written);
            w->stopped += c->status == EXIT_COMMAND;
            pusher_kill(w);
        } else if (action == CANARY_PAUSE) {
            return;
        } else if (w->now_ms < w->down_until_ms || world_fault(w, 40)) {
            if (w->now_ms >= w->down_until_ms && action != CANARY_READ) /* the response is lost */
                (void)serve(w, action);
            canary_take_result(c, CANARY_UNKNOWN, w->now_ms);
        } else if (action == CANARY_READ) {
            const struct host *h = host_of(w, c->reading);

            if (c->reading == c->chosen[0])
                note_holders(w);
            canary_take_report(c, buf_as_span(&h->stored), world_ttl_s(w, h), w->now_ms);
        } else {
            canary_take_result(c, serve(w, action), w->now_ms);
        }
        if (world_fault(w, 500))
            pusher_kill(w);
        else if (world_fault(w, 3))
            w->pusher.stalled_until_ms =
                w->now_ms + 1 + (world_fault(w, 100) ? world_below(w, 30000) : 0);
    }
}
