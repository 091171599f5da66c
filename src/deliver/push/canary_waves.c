/* Chooses the machines of a trial, wave by wave: see canary.h. */
#include "deliver/push/canary_priv.h"

#include "base/num.h"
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

static bool has_healthy(const struct fleet_pool *pool, unsigned standings)
{
    for (size_t i = 0; i < pool->count; i++) {
        if (!pool->members[i]->is_unhealthy && canary_is_in(pool->members[i], standings))
            return true;
    }
    return false;
}

void canary_say(struct buf *out, const struct fleet_machine *machine, const char *words,
                const char *reason)
{
    preview_text(out, span_of(machine->name));
    buf_printf(out, " %s%s", words, reason[0] != '\0' ? ": " : "");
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

static enum fleet_pool_kind step_kind(const struct canary *c)
{
    if (c->step == 0)
        return FLEET_BY_NAME;
    return c->step % 2 == 1 ? FLEET_BY_DIRECTORY : FLEET_BY_INPUT;
}

/* How many machines of each pool this step wants. */
static size_t step_size(const struct canary *c)
{
    return c->step == 0 ? 1 : c->settings.stages[(c->step - 1) / 2];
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

/* Machines that the user has named begin together, however many they are. */
static size_t room_in(const struct canary *c, const struct fleet_pool *directory)
{
    size_t passed = 0, begun = 0;

    if (step_kind(c) == FLEET_BY_NAME)
        return directory->count;
    for (size_t i = 0; i < directory->count; i++) {
        const struct fleet_machine *machine = directory->members[i];

        if (machine->wave == c->wave)
            begun += canary_is_in(machine, PENDING | STANDING(FLEET_PASSED));
        else
            passed += machine->standing == FLEET_PASSED;
    }
    return num_excess(num_max(passed, step_size(c)), begun);
}

static void ask(struct canary *c, struct fleet_machine *machine, uint64_t now_ms)
{
    machine->standing = FLEET_ASKED;
    machine->follows = step_kind(c) == FLEET_BY_INPUT;
    machine->wave = c->wave;
    machine->asked_ms = now_ms;
    c->fleet->pools[machine->directory].room--;
    c->chosen[c->chosen_count++] = machine;
    c->must_choose = true;
}

static void refuse_pool(struct canary *c, const struct fleet_pool *pool)
{
    struct buf *why = canary_give_up(c, EXIT_UNHEALTHY);

    if (pool->kind != FLEET_BY_NAME)
        buf_printf(why, "no machine %s ", pool->kind == FLEET_BY_INPUT ? "that reads" : "in");
    preview_text(why, span_of(pool->name));
    buf_printf(why, " %s try the change", pool->kind == FLEET_BY_NAME ? "cannot" : "can");
}

/* Asks as many as the pool lacks. Returns false if some must wait for a later wave. Gives up if the
 * pool has candidates, but none of them can try. */
static bool fill(struct canary *c, const struct fleet_pool *pool, uint64_t now_ms)
{
    unsigned takes_part = PENDING | STANDING(FLEET_PASSED);
    size_t taken = count_members(pool, takes_part);
    bool needs_unhealthy =
        !has_healthy(pool, STANDING(FLEET_IDLE) | takes_part | STANDING(FLEET_SAME));

    for (size_t i = 0; i < pool->count && taken < step_size(c); i++) {
        struct fleet_machine *machine = pool->members[i];

        if (machine->standing != FLEET_IDLE || (machine->is_unhealthy && !needs_unhealthy))
            continue;
        if (c->fleet->pools[machine->directory].room == 0)
            return false;
        ask(c, machine, now_ms);
        taken++;
    }
    if (taken == 0 && !has_healthy(pool, STANDING(FLEET_SAME)) &&
        count_members(pool, STANDING(FLEET_UNABLE)) > 0)
        refuse_pool(c, pool);
    return true;
}

/* Returns whether this wave completes the step. */
static bool fill_wave(struct canary *c, uint64_t now_ms)
{
    struct fleet *fleet = c->fleet;
    bool is_last = true;

    for (size_t i = 0; i < fleet->pools_count; i++) {
        if (fleet->pools[i].kind == FLEET_BY_DIRECTORY)
            fleet->pools[i].room = room_in(c, &fleet->pools[i]);
    }
    for (size_t i = 0; i < fleet->pools_count && c->phase == CANARY_TRYING; i++) {
        const struct fleet_pool *pool = &fleet->pools[i];

        if (pool->kind == step_kind(c) && (pool->kind != FLEET_BY_INPUT || !is_covered(pool)))
            is_last = fill(c, pool, now_ms) && is_last;
    }
    if (c->phase == CANARY_TRYING && c->chosen_count > LIMIT_TRIAL_MACHINES)
        buf_printf(canary_give_up(c, EXIT_UNHEALTHY),
                   "the trial needs %zu machines, and the limit is %d; ask for fewer, or push the "
                   "change in parts",
                   c->chosen_count, LIMIT_TRIAL_MACHINES);
    return is_last;
}

void canary_begin_wave(struct canary *c, uint64_t now_ms)
{
    c->wave++;
    c->end_ms = now_ms + c->settings.wait_ms;
    if (c->settings.limit_ms != 0)
        c->end_ms = num_min(c->end_ms, c->settings.limit_ms);
}

/* ---- when none is left to ask ---- */

/* Returns the first machine that has this standing and is healthy, or NULL. */
static const struct fleet_machine *first_healthy(const struct fleet *fleet,
                                                 enum fleet_standing standing)
{
    for (size_t i = 0; i < fleet->count; i++) {
        if (fleet->machines[i].standing == standing && !fleet->machines[i].is_unhealthy)
            return &fleet->machines[i];
    }
    return NULL;
}

static bool has_candidate(const struct fleet *fleet)
{
    for (size_t i = 0; i < fleet->count; i++) {
        if (fleet->machines[i].standing != FLEET_ABSENT)
            return true;
    }
    return false;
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

        if (count_members(pool, STANDING(FLEET_PASSED)) > 0 ||
            has_healthy(pool, STANDING(FLEET_SAME)))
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

/* After the last wave. The machines that are still chosen have passed. */
static void conclude(struct canary *c)
{
    const struct fleet *fleet = c->fleet;
    const struct fleet_machine *unasked = first_healthy(fleet, FLEET_IDLE);

    if (fleet->count == 0) {
        buf_lit(&c->lines, "no machine reads a key that changes, so there is nothing to try\n");
    } else if (c->chosen_count == 0 &&
               (unasked != NULL || first_healthy(fleet, FLEET_SAME) == NULL)) {
        refuse_untried(c, unasked != NULL ? unasked : &fleet->machines[0]);
        return;
    }
    warn_of_untried_pools(c);
    c->phase = CANARY_WRITING;
}

void canary_advance(struct canary *c, uint64_t now_ms)
{
    while (c->step <= 2 * c->settings.stages_count) {
        bool is_last = fill_wave(c, now_ms);

        if (c->phase != CANARY_TRYING || canary_count_chosen(c, PENDING) > 0)
            return;
        c->step += is_last;
        canary_begin_wave(c, now_ms);
    }
    /* Only on reports that are fresh. A machine that has restarted since its pass bakes again. */
    if ((c->action == CANARY_READ || c->chosen_count == 0) && canary_count_chosen(c, PENDING) == 0)
        conclude(c);
}

void canary_check_fleet(struct canary *c)
{
    const struct canary_settings *settings = &c->settings;
    struct fleet *fleet = c->fleet;

    if (fleet->count == 0 && fleet->has_readers)
        return; /* the trial still starts, so that the write overtakes no other trial */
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
    if (c->phase == CANARY_STARTING && !has_candidate(fleet))
        refuse_untried(c, &fleet->machines[0]);
}
