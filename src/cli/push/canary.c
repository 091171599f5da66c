#include "cli/push/canary.h"

#include "base/mem.h"
#include "base/num.h"
#include "base/proto/limits.h"
#include "cli/common/preview.h"
#include "cli/common/trial.h"

#include <inttypes.h>

/* Between passes over the reports. It doubles while nothing happens. */
#define PAUSE_MIN_MS 10
#define PAUSE_MAX_MS 160

#define STANDING(name) (1U << (name))
#define PENDING        (STANDING(FLEET_ASKED) | STANDING(FLEET_LEAVING) | STANDING(FLEET_TRYING))
#define HAS_CHANGE     (STANDING(FLEET_TRYING) | STANDING(FLEET_PASSED) | STANDING(FLEET_FAILED))

static bool stands(const struct fleet_machine *machine, unsigned standings)
{
    return (STANDING(machine->standing) & standings) != 0;
}

static size_t count_among(struct fleet_machine *const *machines, size_t count, unsigned standings)
{
    size_t found = 0;

    for (size_t i = 0; i < count; i++)
        found += stands(machines[i], standings);
    return found;
}

static size_t count_chosen(const struct canary *c, unsigned standings)
{
    return count_among(c->chosen, c->chosen_count, standings);
}

static size_t count_members(const struct fleet_pool *pool, unsigned standings)
{
    return count_among(pool->members, pool->count, standings);
}

/* Appends the line "NAME WORDS REASON". */
static void say(struct buf *out, const struct fleet_machine *machine, const char *words,
                const char *reason)
{
    preview_text(out, span_of(machine->name));
    buf_printf(out, " %s", words);
    preview_text(out, span_of(reason));
    buf_char(out, '\n');
}

/* Ends the trial without writing. The caller appends the reason to the result. */
static struct buf *give_up(struct canary *c, enum exit_status status)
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

    struct buf *why = give_up(c, EXIT_UNHEALTHY);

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
        buf_printf(give_up(c, EXIT_UNHEALTHY),
                   "the trial needs %zu machines, and the limit is %d; ask for fewer, or push the "
                   "change in parts",
                   c->chosen_count, LIMIT_TRIAL_MACHINES);
}

/* ---- the verdict ---- */

/* Returns the first machine that has none of these standings, or NULL. */
static const struct fleet_machine *first_other(const struct fleet *fleet, unsigned standings)
{
    for (size_t i = 0; i < fleet->count; i++) {
        if (!stands(&fleet->machines[i], standings))
            return &fleet->machines[i];
    }
    return NULL;
}

static void refuse_untried(struct canary *c, const struct fleet_machine *example)
{
    struct buf *why = give_up(c, EXIT_UNHEALTHY);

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
        say(&c->warnings, pool->members[0],
            pool->members[0]->absence != NULL ? pool->members[0]->absence : "was not asked", "");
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

static void advance(struct canary *c, uint64_t now_ms)
{
    for (; c->wave <= 2 * c->settings.stages_count; c->wave++) {
        fill_wave(c, now_ms);
        if (c->phase != CANARY_TRYING || count_chosen(c, PENDING) > 0)
            return;
    }
    if (c->action == CANARY_READ || c->chosen_count == 0) /* only on reports that are fresh */
        conclude(c);
}

static void refuse_change(struct canary *c)
{
    size_t count = count_chosen(c, STANDING(FLEET_FAILED) | STANDING(FLEET_BACK));

    buf_printf(give_up(c, EXIT_COMMAND), "the change failed on %zu machine%s", count,
               count == 1 ? "" : "s");
}

/* After a pass over all reports. */
static void judge(struct canary *c, uint64_t now_ms)
{
    if (count_chosen(c, STANDING(FLEET_FAILED) | STANDING(FLEET_BACK)) > 0)
        refuse_change(c);
    else if (count_chosen(c, STANDING(FLEET_LEAVING)) > 0)
        c->must_choose = true;
    else
        advance(c, now_ms);
}

static void run_out_of_time(struct canary *c)
{
    size_t trying = count_chosen(c, STANDING(FLEET_TRYING));

    for (size_t i = 0; i < c->chosen_count; i++) {
        if (stands(c->chosen[i], PENDING))
            say(&c->lines, c->chosen[i], "has not passed", "");
    }
    buf_lit(give_up(c, trying > 0 ? EXIT_COMMAND : EXIT_UNHEALTHY),
            "the trial has not passed within the time of --wait");
}

/* ---- reports ---- */

/* A report, as far as it is about this trial. */
struct news {
    struct report report;
    enum report_step step;
    const char *error;
    bool is_gone;
};

static void begin_trying(struct canary *c, struct fleet_machine *machine)
{
    machine->standing = FLEET_TRYING;
    buf_lit(&c->lines, "trying on ");
    preview_text(&c->lines, span_of(machine->name));
    buf_char(&c->lines, '\n');
}

static void hear_asked(struct canary *c, struct fleet_machine *machine, const struct news *news,
                       uint64_t now_ms)
{
    const char *why = NULL;

    if (news->step == REPORT_STEP_SAME)
        why = "would keep its files";
    else if (news->step == REPORT_STEP_UNHEALTHY)
        why = "is unhealthy already";
    else if (news->step != REPORT_STEP_NONE)
        begin_trying(c, machine);
    else if (news->is_gone)
        why = "is gone";
    else if (now_ms >= machine->asked_ms + CANARY_SILENCE_MS)
        why = "does not answer";
    if (why == NULL || c->phase != CANARY_TRYING ||
        count_chosen(c, STANDING(FLEET_LEAVING)) == LIMIT_TXN_CONDITIONS)
        return;
    machine->standing = FLEET_LEAVING;
    machine->leaves_as = news->step == REPORT_STEP_SAME ? FLEET_SAME : FLEET_UNABLE;
    machine->absence = why;
}

/* Of a machine that is trying, or has passed. */
static void hear_trying(struct canary *c, struct fleet_machine *machine, const struct news *news)
{
    bool goes_on = news->step == REPORT_STEP_TRYING || news->step == REPORT_STEP_PASSED;

    if (news->error[0] != '\0' || news->step == REPORT_STEP_FAILED) {
        machine->standing = FLEET_FAILED;
        say(&c->lines, machine, news->error[0] != '\0' ? "failed: " : "failed", news->error);
    } else if (c->phase != CANARY_TRYING) {
        return;
    } else if (news->is_gone || !goes_on) {
        machine->absence = news->is_gone ? "it is gone" : "it has left the trial";
        c->is_in_doubt = true;
    } else if (news->step == REPORT_STEP_TRYING) {
        machine->standing = FLEET_TRYING; /* after a restart, it bakes again */
    } else if (machine->standing == FLEET_TRYING) {
        machine->standing = FLEET_PASSED;
        say(&c->lines, machine,
            machine->has_health ? "passed" : "passed only check and reload: it has no --health",
            "");
    }
}

/* The trial lasts, so the machines that have left it did so by themselves. */
static void fail_those_who_left(struct canary *c)
{
    for (size_t i = 0; i < c->chosen_count; i++) {
        struct fleet_machine *machine = c->chosen[i];

        if (stands(machine, STANDING(FLEET_TRYING) | STANDING(FLEET_PASSED)) &&
            machine->absence != NULL) {
            machine->standing = FLEET_FAILED;
            say(&c->lines, machine, "failed: ", machine->absence);
        }
    }
    c->is_in_doubt = false;
}

static void hear_returning(struct canary *c, struct fleet_machine *machine, const struct news *news)
{
    if (news->is_gone && news->step != REPORT_STEP_BACK) {
        say(&c->warnings, machine, "is gone, and may keep the change until its pull starts", "");
    } else if (news->step == REPORT_STEP_BACK || news->step == REPORT_STEP_NONE) {
        preview_text(&c->lines, span_of(machine->name));
        buf_printf(&c->lines, " is back at index %" PRIu64 "%s", news->report.index,
                   news->report.error[0] != '\0' ? ", but: " : "");
        preview_text(&c->lines, span_of(news->report.error));
        buf_char(&c->lines, '\n');
    } else {
        return;
    }
    machine->standing = FLEET_BACK;
}

void canary_take_report(struct canary *c, struct span text, uint64_t ttl_s, uint64_t now_ms)
{
    struct fleet_machine *machine = c->reading;
    enum fleet_standing before = machine->standing;
    struct news news = {.error = ""};

    news.is_gone = !report_parse(text, &news.report) || report_is_gone(&news.report, ttl_s);
    if (news.report.trial.id == c->trial_id) {
        news.step = news.report.trial.step;
        news.error = news.report.trial.error;
    }
    buf_clear(&machine->report);
    buf_span(&machine->report, text);
    if (machine->standing == FLEET_ASKED)
        hear_asked(c, machine, &news, now_ms);
    if (stands(machine, STANDING(FLEET_TRYING) | STANDING(FLEET_PASSED)))
        hear_trying(c, machine, &news);
    if (c->phase == CANARY_RETURNING && stands(machine, HAS_CHANGE))
        hear_returning(c, machine, &news);
    report_fini(&news.report);

    c->contact_ms = now_ms;
    if (machine->standing != before)
        c->pause_ms = PAUSE_MIN_MS;
    if (--c->reads_left == 0) {
        c->has_news = true;
        c->read_ms = now_ms + c->pause_ms;
        c->pause_ms = num_min(2 * c->pause_ms, PAUSE_MAX_MS);
    }
}

/* ---- results ---- */

/* The servers have the chosen, without those that were leaving. */
static void take_choice(struct canary *c, uint64_t now_ms)
{
    size_t kept = 0;

    for (size_t i = 0; i < c->chosen_count; i++) {
        struct fleet_machine *machine = c->chosen[i];

        if (machine->standing == FLEET_LEAVING) {
            machine->standing = machine->leaves_as;
            say(&c->lines, machine, machine->absence, "");
        } else {
            c->chosen[kept++] = machine;
        }
    }
    c->has_news = kept < c->chosen_count;
    c->chosen_count = kept;
    c->must_choose = false;
    c->pause_ms = PAUSE_MIN_MS;
    c->read_ms = now_ms + PAUSE_MIN_MS;
}

/* One of those that were leaving may have begun. An earlier request without a response may have
 * dropped them all the same, so they are chosen again. */
static void keep_the_leaving(struct canary *c)
{
    for (size_t i = 0; i < c->chosen_count; i++) {
        if (c->chosen[i]->standing == FLEET_LEAVING) {
            c->chosen[i]->standing = FLEET_ASKED;
            c->chosen[i]->absence = NULL;
        }
    }
}

static void take_success(struct canary *c, uint64_t now_ms)
{
    c->renew_ms = now_ms + TRIAL_RENEW_MS;
    if (c->action == CANARY_START) {
        c->phase = CANARY_TRYING;
        c->has_news = true;
    } else if (c->action == CANARY_CHOOSE) {
        take_choice(c, now_ms);
    } else if (c->action == CANARY_RENEW && c->is_in_doubt) {
        fail_those_who_left(c);
    } else if (c->action == CANARY_WRITE) {
        c->phase = CANARY_ENDING;
    }
}

static void take_outage(struct canary *c, uint64_t now_ms)
{
    c->wake_ms = now_ms + PAUSE_MAX_MS;
    c->reads_left = 0;
    for (size_t i = 0; i < c->chosen_count; i++)
        c->chosen[i]->asked_ms = now_ms; /* they cannot answer either */
    if (now_ms < c->contact_ms + CANARY_OUTAGE_MS)
        return;
    if (c->phase == CANARY_RETURNING)
        c->end_ms = now_ms;
    else
        buf_lit(give_up(c, EXIT_CONNECTION), "the servers do not answer, so the trial is over");
}

/* A trial that cannot be ended expires. Only a failed one is worth waiting for. */
static void take_end(struct canary *c, uint64_t now_ms)
{
    keep_the_leaving(c);
    c->phase = c->status == EXIT_FINE || c->is_interrupted || c->chosen_count == 0
                   ? CANARY_OVER
                   : CANARY_RETURNING;
    c->has_news = false;
    c->read_ms = now_ms;
}

void canary_take_result(struct canary *c, enum canary_result result, uint64_t now_ms)
{
    if (result != CANARY_UNKNOWN)
        c->contact_ms = now_ms;
    if (c->action == CANARY_END)
        take_end(c, now_ms);
    else if (result == CANARY_OK)
        take_success(c, now_ms);
    else if (result == CANARY_UNKNOWN && c->action != CANARY_WRITE)
        take_outage(c, now_ms);
    else if (result == CANARY_MISMATCH)
        keep_the_leaving(c);
    else if (c->phase == CANARY_RETURNING)
        c->end_ms = now_ms;
    else if (result == CANARY_OVERTAKEN)
        buf_lit(give_up(c, EXIT_SERVER), CANARY_OVERTAKEN_TEXT);
    else if (result == CANARY_EXPIRED)
        buf_lit(give_up(c, EXIT_SERVER), "the trial has expired, or somebody has ended it");
    else
        (void)give_up(c, EXIT_SERVER);
}

/* ---- actions ---- */

static enum canary_action read_or_pause(struct canary *c, uint64_t now_ms)
{
    if (c->reads_left == 0 && now_ms < c->read_ms) {
        c->wake_ms = num_min(c->read_ms, c->end_ms);
        return CANARY_PAUSE;
    }
    if (c->reads_left == 0)
        c->reads_left = c->chosen_count;
    c->reading = c->chosen[c->chosen_count - c->reads_left];
    return CANARY_READ;
}

static void finish_returning(struct canary *c)
{
    for (size_t i = 0; i < c->chosen_count; i++) {
        if (stands(c->chosen[i], HAS_CHANGE))
            say(&c->warnings, c->chosen[i], "is not back yet; it goes back by itself", "");
    }
    c->phase = CANARY_OVER;
}

/* Makes the changes of phase that need no request. */
static void decide(struct canary *c, uint64_t now_ms)
{
    if (c->phase == CANARY_TRYING && c->has_news && !c->is_in_doubt) {
        c->has_news = false;
        judge(c, now_ms);
    }
    if (c->phase <= CANARY_TRYING && now_ms >= c->end_ms)
        run_out_of_time(c);
    if (c->phase == CANARY_RETURNING &&
        (now_ms >= c->end_ms ||
         (c->has_news && c->reads_left == 0 && count_chosen(c, HAS_CHANGE) == 0)))
        finish_returning(c);
}

static enum canary_action next_action(struct canary *c, uint64_t now_ms)
{
    if (c->phase == CANARY_OVER)
        return CANARY_DONE;
    if (c->phase == CANARY_ENDING)
        return CANARY_END;
    if (now_ms < c->wake_ms)
        return CANARY_PAUSE;
    if (c->phase == CANARY_STARTING)
        return CANARY_START;
    if (c->phase == CANARY_WRITING)
        return CANARY_WRITE;
    if (c->phase == CANARY_TRYING && c->must_choose)
        return CANARY_CHOOSE;
    if (c->phase == CANARY_TRYING && (c->is_in_doubt || now_ms >= c->renew_ms))
        return CANARY_RENEW;
    return read_or_pause(c, now_ms);
}

enum canary_action canary_next(struct canary *c, uint64_t now_ms)
{
    decide(c, now_ms);
    c->action = next_action(c, now_ms);
    return c->action;
}

void canary_interrupt(struct canary *c)
{
    c->is_interrupted = true;
    if (c->phase == CANARY_RETURNING)
        finish_returning(c);
    else if (c->phase < CANARY_ENDING)
        buf_lit(give_up(c, EXIT_SERVER), "the trial was interrupted");
}

void canary_init(struct canary *c, const struct canary_settings *settings, struct fleet *fleet,
                 uint64_t now_ms)
{
    *c = (struct canary){
        .chosen = mem_alloc((fleet->count + 1) * sizeof(struct fleet_machine *)),
        .settings = *settings,
        .fleet = fleet,
        .end_ms = now_ms + settings->wait_ms,
        .contact_ms = now_ms,
    };
    if (fleet->count == 0)
        buf_printf(give_up(c, EXIT_UNHEALTHY),
                   fleet->reports == 0
                       ? "there are no reports in %s; pull --watch writes them with --report"
                       : "no machine in %s reads a key that changes, so push without a canary",
                   fleet->directory);
    for (size_t i = 0; i < settings->names_count && c->phase == CANARY_STARTING; i++) {
        if (!fleet_pick(fleet, settings->names[i], &c->error))
            (void)give_up(c, EXIT_UNHEALTHY);
    }
    if (c->phase == CANARY_STARTING && first_other(fleet, STANDING(FLEET_ABSENT)) == NULL)
        refuse_untried(c, &fleet->machines[0]);
}

void canary_fini(struct canary *c)
{
    mem_free(c->chosen);
    buf_fini(&c->lines);
    buf_fini(&c->warnings);
    buf_fini(&c->error);
}
