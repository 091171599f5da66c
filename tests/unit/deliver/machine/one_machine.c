/* A single simulated machine: see one_machine.h. */
#include "one_machine.h"

#include "base/mem.h"

#include <stdio.h>
#include <stdlib.h>

struct world *w;
struct host *h;

void pass(uint64_t ms)
{
    for (uint64_t end_ms = w->now_ms + ms; w->now_ms < end_ms;)
        world_tick(w);
}

bool has(int text)
{
    return h->service.loaded.text == text;
}

bool is_current(void)
{
    return world_seems_current(w, h);
}

bool says(const char *text)
{
    return h->stored.len > 0 && strstr(h->parsed.error, text) != NULL;
}

int push(enum flaw flaw)
{
    world_write(w, world_make_change(w, flaw));
    return w->tree;
}

void change_live(void)
{
    w->retired_live = w->live = ++w->index;
}

void restart(void)
{
    host_kill(w, h);
    h->dead_until_ms = 0;
    world_tick(w);
}

void begin_trial(enum flaw flaw)
{
    w->trial.id = ++w->index;
    w->trial.end_ms = MACHINE_NEVER;
    w->trial.base = w->tree;
    w->trial.change = world_make_change(w, flaw);
    w->trial.chosen = 1;
}

bool has_step(enum report_step step)
{
    return h->parsed.trial.id == w->trial.id && h->parsed.trial.step == step;
}

static void set_up_new(void)
{
    w = mem_zalloc(sizeof(*w));
    *w = (struct world){.now_ms = S, .hosts_count = 1, .live = 1, .index = 1};
    w->trace = getenv("TRACE") != NULL ? stdout : NULL;
    h = &w->hosts[0];
    h->rules = (struct machine_rules){.watches = true,
                                      .reports = true,
                                      .has_health = true,
                                      .has_live = true,
                                      .checks_in_place = true,
                                      .bake_ms = BAKE_MS,
                                      .heartbeat_ms = 30 * S,
                                      .options = 1};
    h->service.needs_text = 1;
}

void one_machine_teardown(void)
{
    for (unsigned i = 0; i < w->hosts_count; i++)
        host_fini(&w->hosts[i]);
    mem_free(w);
}

void one_machine_setup(void)
{
    set_up_new();
    push(FLAW_NONE);
    UNTIL(is_current());
    pass(MACHINE_BOOT_MS + 5 * S); /* no heartbeat is near */
}

void start_without_files(void)
{
    one_machine_teardown();
    set_up_new();
}

void start_slowly(uint64_t start_ms)
{
    start_without_files();
    h->service.start_ms = start_ms;
    push(FLAW_NONE);
    UNTIL(is_current());
    pass(MACHINE_BOOT_MS);
}

void set_grace(uint64_t grace_ms)
{
    h->rules.grace_ms = grace_ms;
    restart();
    pass(MACHINE_BOOT_MS);
}
