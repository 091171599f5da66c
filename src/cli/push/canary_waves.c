/* Chooses the machines of a trial, wave by wave: see canary.h. */
#include "cli/push/canary_priv.h"

#include "base/proto/limits.h"
#include "cli/common/preview.h"

static size_t count_among(struct fleet_machine *const *machines, size_t count, unsigned standings)
{
    size_t found = 0;

    for (size_t i = 0; i < count; i++)
        found += canary_is_in(machines[i], standings);
    return found;
}

size_t canary_count_chosen(const struct canary *c, unsigned standings)
{
    return count_among(c->chosen, c->chosen_count, standings);
}

static size_t count_members(const struct fleet_pool *pool, unsigned standings)
{
    return count_among(pool->members, pool->count, standings);
}

void canary_say(struct buf *out, const struct fleet_machine *machine, const char *words,
                const char *reason)
{
    preview_text(out, span_of(machine->name));
    buf_printf(out, " %s", words);
    preview_text(out, span_of(reason));
    buf_char(out, '\n');
}

struct buf *canary_give_up(struct canary *c, enum exit_status status)
{
    c->status = status;
    c->phase = c->trial_id != 0 ? CANARY_ENDING : CANARY_OVER;
    c->reads_left = 0;
    return &c->error;
}

/* ---- who tries ---- */

static enum fleet_pool_kind wave_kind(const struct canary *c)
{
    if (c->wave == 0)
        return FLEET_BY_NAME;
    return c->wave % 2 == 1 ? FLEET_BY_DIRECTORY : FLEET_BY_INPUT;
}

/* Whether a machine that was chosen for itself, or for its directory, has this input. */
static bool is_covered(const struct fleet_pool *readers)
{
    for (size_t i = 0; i < readers->count; i++) {
        if (readers->members[i]->standing == FLEET_PASSED && !readers->members[i]->follows)
            return true;
    }
    return false;
}

static void ask(struct canary *c, struct fleet_machine *machine, uint64_t now_ms)
{
    machine->standing = FLEET_ASKED;
    machine->follows = wave_kind(c) == FLEET_BY_INPUT;
    machine->asked_ms = now_ms;
    c->chosen[c->chosen_count++] = machine;
    c->must_choose = true;
}

/* Asks as many as the pool lacks. Gives up if it has candidates, but none of them can try. */
static void fill(struct canary *c, const struct fleet_pool *pool, uint64_t now_ms)
{
    size_t wanted = c->wave == 0 ? 1 : c->settings.stages[(c->wave - 1) / 2];
    size_t taken = count_members(pool, PENDING | STANDING(FLEET_PASSED));

    for (size_t i = 0; i < pool->count && taken < wanted; i++) {
        if (pool->members[i]->standing == FLEET_IDLE) {
            ask(c, pool->members[i], now_ms);
            taken++;
        }
    }
    if (taken > 0 || count_members(pool, STANDING(FLEET_UNABLE)) == 0)
        return;

    struct buf *why = canary_give_up(c, EXIT_UNHEALTHY);

    if (pool->kind != FLEET_BY_NAME)
        buf_printf(why, "no machine %s ", pool->kind == FLEET_BY_INPUT ? "that reads" : "in");
    preview_text(why, span_of(pool->name));
    buf_printf(why, " %s try the change", pool->kind == FLEET_BY_NAME ? "cannot" : "can");
}

static void fill_wave(struct canary *c, uint64_t now_ms)
{
    for (size_t i = 0; i < c->fleet->pools_count && c->phase == CANARY_TRYING; i++) {
        const struct fleet_pool *pool = &c->fleet->pools[i];

        if (pool->kind == wave_kind(c) && (pool->kind != FLEET_BY_INPUT || !is_covered(pool)))
            fill(c, pool, now_ms);
    }
    if (c->phase == CANARY_TRYING && c->chosen_count > LIMIT_TRIAL_MACHINES)
        buf_printf(canary_give_up(c, EXIT_UNHEALTHY),
                   "the trial needs %zu machines, and the limit is %d; ask for fewer, or push the "
                   "change in parts",
                   c->chosen_count, LIMIT_TRIAL_MACHINES);
}

/* ---- when none is left to ask ---- */

/* Returns the first machine that has none of these standings, or NULL. */
static const struct fleet_machine *first_other(const struct fleet *fleet, unsigned standings)
{
    for (size_t i = 0; i < fleet->count; i++) {
        if (!canary_is_in(&fleet->machines[i], standings))
            return &fleet->machines[i];
    }
    return NULL;
}

static void refuse_untried(struct canary *c, const struct fleet_machine *example)
{
    struct buf *why = canary_give_up(c, EXIT_UNHEALTHY);

    buf_lit(why, "no machine can try the change: ");
    preview_text(why, span_of(example->name));
    buf_printf(why, " %s", example->absence != NULL ? example->absence : "was not asked");
}

static void warn_of_untried_pools(struct canary *c)
{
    for (size_t i = 0; i < c->fleet->pools_count; i++) {
        const struct fleet_pool *pool = &c->fleet->pools[i];

        if (count_members(pool, STANDING(FLEET_PASSED) | STANDING(FLEET_SAME)) > 0)
            continue;
        buf_printf(&c->warnings, "Warning: no machine %s ",
                   pool->kind == FLEET_BY_INPUT ? "that reads" : "in");
        preview_text(&c->warnings, span_of(pool->name));
        buf_lit(&c->warnings, " has tried the change: ");
        canary_say(&c->warnings, pool->members[0],
                   pool->members[0]->absence != NULL ? pool->members[0]->absence : "was not asked",
                   "");
    }
}

/* After the last wave. */
static void conclude(struct canary *c)
{
    const struct fleet_machine *other = first_other(c->fleet, STANDING(FLEET_SAME));

    if (c->chosen_count == 0 && other != NULL) {
        refuse_untried(c, other);
        return;
    }
    warn_of_untried_pools(c);
    c->phase = CANARY_WRITING;
}

void canary_advance(struct canary *c, uint64_t now_ms)
{
    for (; c->wave <= 2 * c->settings.stages_count; c->wave++) {
        fill_wave(c, now_ms);
        if (c->phase != CANARY_TRYING || canary_count_chosen(c, PENDING) > 0)
            return;
    }
    if (c->action == CANARY_READ || c->chosen_count == 0) /* only on reports that are fresh */
        conclude(c);
}

void canary_check_fleet(struct canary *c)
{
    const struct canary_settings *settings = &c->settings;
    struct fleet *fleet = c->fleet;

    if (fleet->count == 0)
        buf_printf(canary_give_up(c, EXIT_UNHEALTHY),
                   fleet->reports == 0
                       ? "there are no reports in %s; pull --watch writes them with --report"
                       : "no machine in %s reads a key that changes, so push without a canary",
                   fleet->directory);
    for (size_t i = 0; i < settings->names_count && c->phase == CANARY_STARTING; i++) {
        if (!fleet_pick(fleet, settings->names[i], &c->error))
            (void)canary_give_up(c, EXIT_UNHEALTHY);
    }
    if (c->phase == CANARY_STARTING && first_other(fleet, STANDING(FLEET_ABSENT)) == NULL)
        refuse_untried(c, &fleet->machines[0]);
}
