/* Chooses the machines of a trial, wave by wave: see canary.h. */
#include "deliver/push/canary_priv.h"

#include "base/num.h"
#include "base/proto/limits.h"
#include "cli/common/preview.h"

#define FIRST_STAGE_STEP FLEET_BY_DIRECTORY
#define STEPS_OF_STAGE   3
#define WARNINGS_MAX     20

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

static bool is_in_stage(const struct canary *c)
{
    return c->step >= FIRST_STAGE_STEP;
}

static enum fleet_pool_kind step_kind(const struct canary *c)
{
    return (enum fleet_pool_kind)(is_in_stage(c) ? FIRST_STAGE_STEP +
                                                       (c->step - FIRST_STAGE_STEP) % STEPS_OF_STAGE
                                                 : c->step);
}

/* How many machines of each pool this step wants. */
static size_t step_size(const struct canary *c)
{
    return is_in_stage(c) ? c->settings.stages[(c->step - FIRST_STAGE_STEP) / STEPS_OF_STAGE] : 1;
}

static bool has_step(const struct canary *c)
{
    return c->step < FIRST_STAGE_STEP + STEPS_OF_STAGE * c->settings.stages_count;
}

/* Whether a machine that was chosen for another reason than an input has this input. */
static bool is_covered(const struct fleet_pool *readers)
{
    for (size_t i = 0; i < readers->count; i++) {
        if (readers->members[i]->standing == FLEET_PASSED && !readers->members[i]->follows)
            return true;
    }
    return false;
}

/* Holders and machines that the user has named begin together, however many they are. */
static size_t room_in(const struct canary *c, const struct fleet_pool *template)
{
    size_t passed = 0, begun = 0;

    if (!is_in_stage(c))
        return template->count;
    for (size_t i = 0; i < template->count; i++) {
        const struct fleet_machine *machine = template->members[i];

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
    c->fleet->pools[machine->template_pool].room--;
    c->chosen[c->chosen_count++] = machine;
    c->must_choose = true;
}

/* Appends words such as "no machine in /status/web". */
static void say_none_of(struct buf *out, const struct fleet_pool *pool)
{
    const char *words = pool->kind == FLEET_BY_INPUT      ? "that reads "
                        : pool->kind != FLEET_BY_TEMPLATE ? "in "
                        : pool->name[0] != '\0'           ? "with the template "
                                                          : "without a template";

    buf_printf(out, "no machine %s", words);
    preview_text(out, span_of(pool->name));
}

static void refuse_pool(struct canary *c, const struct fleet_pool *pool)
{
    struct buf *why = canary_give_up(c, EXIT_UNHEALTHY);

    if (pool->kind == FLEET_BY_NAME)
        preview_text(why, span_of(pool->name));
    else
        say_none_of(why, pool);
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
        if (c->fleet->pools[machine->template_pool].room == 0)
            return false;
        ask(c, machine, now_ms);
        taken++;
    }
    if (taken == 0 && pool->kind != FLEET_BY_LOCK && !has_healthy(pool, STANDING(FLEET_SAME)) &&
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
        if (fleet->pools[i].kind == FLEET_BY_TEMPLATE)
            fleet->pools[i].room = room_in(c, &fleet->pools[i]);
    }
    for (size_t i = 0; i < fleet->pools_count && c->phase == CANARY_TRYING; i++) {
        const struct fleet_pool *pool = &fleet->pools[i];

        if (pool->kind == step_kind(c) && (pool->kind != FLEET_BY_INPUT || !is_covered(pool)))
            is_last = fill(c, pool, now_ms) && is_last;
    }
    return is_last;
}

/* Gives up if the chosen machines cannot all try. */
static void check_choice(struct canary *c)
{
    if (c->phase == CANARY_TRYING && c->chosen_count > LIMIT_TRIAL_MACHINES)
        buf_printf(
            canary_give_up(c, EXIT_UNHEALTHY),
            "the trial needs %zu machines, and the limit is %d. Each directory of reports and "
            "each changed input needs its own, so change fewer inputs at once, or name a few "
            "machines with --canary-on in place of --canary",
            c->chosen_count, LIMIT_TRIAL_MACHINES);
    for (size_t i = 0; i < c->chosen_count && c->phase == CANARY_TRYING; i++) {
        if (!report_lock_is_in(c->chosen[i]->lock, c->settings.fence))
            continue;

        struct buf *why = canary_give_up(c, EXIT_UNHEALTHY);

        preview_text(why, span_of(c->chosen[i]->name));
        buf_lit(why, " needs the lock ");
        preview_text(why, span_of(c->chosen[i]->lock));
        buf_lit(why, ", and this push runs inside it; give copse lock another key");
    }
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
    const struct fleet_machine *example = NULL;
    size_t count = 0;

    for (size_t i = 0; i < c->fleet->pools_count; i++) {
        const struct fleet_pool *pool = &c->fleet->pools[i];

        if (pool->kind == FLEET_BY_LOCK || count_members(pool, STANDING(FLEET_PASSED)) > 0 ||
            has_healthy(pool, STANDING(FLEET_SAME)))
            continue;
        if (pool->kind == FLEET_BY_TEMPLATE && pool->members[0] == example)
            continue; /* the warning for its directory has said it */
        example = pool->members[0];
        if (count++ >= WARNINGS_MAX)
            continue;
        buf_lit(&c->warnings, "Warning: ");
        say_none_of(&c->warnings, pool);
        buf_lit(&c->warnings, " has tried the change: ");
        canary_say(&c->warnings, example,
                   example->absence != NULL ? example->absence : "was not asked", "");
    }
    if (count > WARNINGS_MAX)
        buf_printf(&c->warnings,
                   "Warning: the same holds for %zu more directories, templates or inputs\n",
                   count - WARNINGS_MAX);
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
    while (has_step(c)) {
        bool is_last = fill_wave(c, now_ms);

        check_choice(c);
        if (c->phase != CANARY_TRYING || canary_count_chosen(c, PENDING) > 0)
            return;
        c->step += is_last;
        canary_begin_wave(c, now_ms);
    }
    /* Only on reports that are fresh. A machine that has restarted since its pass bakes again. */
    if ((c->action == CANARY_READ || c->chosen_count == 0) && canary_count_chosen(c, PENDING) == 0)
        conclude(c);
}

/* Goes through all waves as if every machine passed, to refuse a trial before it has begun. */
static void rehearse(struct canary *c)
{
    struct canary copy = *c;

    for (copy.phase = CANARY_TRYING; has_step(&copy); copy.wave++) {
        copy.step += fill_wave(&copy, 0);
        for (size_t i = 0; i < copy.chosen_count; i++)
            copy.chosen[i]->standing = FLEET_PASSED;
    }
    check_choice(&copy);
    for (size_t i = 0; i < copy.chosen_count; i++)
        copy.chosen[i]->standing = FLEET_IDLE;
    c->error = copy.error;
    if (copy.phase != CANARY_TRYING)
        (void)canary_give_up(c, copy.status);
}

void canary_check_fleet(struct canary *c)
{
    const struct canary_settings *settings = &c->settings;
    struct fleet *fleet = c->fleet;

    if (fleet->count > 0 || fleet->has_readers)
        fleet_name_unread(fleet, &c->warnings);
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
    if (c->phase == CANARY_STARTING)
        rehearse(c);
}
