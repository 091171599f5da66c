/* The rules of push --canary, against machines that follow a script, on a clock of its own. */
#include "base/mem.h"
#include "base/proto/limits.h"
#include "deliver/push/canary.h"

#include <check.h>
#include <stdio.h>
#include <stdlib.h>

#define TRIAL   7
#define WAIT_MS 600000
#define NEVER   UINT64_MAX
#define BAKE_MS 10000
#define HEALTH  "health ended with 22"
#define COMMON  "/cfg/all"
#define LOCK    "/locks/app"
#define FULL    "No space left on device"

enum script {
    PASSES,
    FAILS,
    FAILS_AFTER_PASSING,
    IS_SAME,
    DECLINES, /* as a pull of 1.0.0 that is unhealthy */
    IS_SILENT,
    BEGINS_LATE,   /* just before the request that would replace it */
    HANGS,         /* after `trying`, with heartbeats */
    DIES,          /* after `trying` */
    RESTARTS,      /* it bakes again after each choice */
    LEAVES,        /* goes back by itself, without an error */
    DECLINES_LATE, /* after `trying` */
};

struct machine {
    const char *name;
    enum script script;
    const char *own_input; /* besides COMMON */
    const char *template;  /* NULL: each directory has its own */
    bool has_lock;
    uint64_t lock_ms;     /* once asked, it waits for the lock until then */
    bool holds;           /* until it passes a trial */
    bool keeps_lock_busy; /* from the end of the trial on, it waits to go back */
    const char *hint;
    bool has_two_writers, tries_again;
    bool lacks_common, lacks_health, is_single, is_gone, is_foreign;
    bool is_unhealthy;      /* its report says so, and so does its answer */
    bool has_just_got_sick; /* only its answer says so */
    bool cannot_go_back;
    enum report_state state;
    uint64_t slow_ms; /* added to its bake, or to the time until it fails */

    bool is_chosen;
    uint64_t began_ms; /* 0: it has touched nothing */
};

static struct world {
    struct machine *machines;
    size_t count;
    struct canary_settings settings;
    const char *changes[3];
    uint64_t now_ms, ended_ms, written_ms, renewed_ms;
    uint64_t overtaken_ms, interrupt_ms, outage_ms, outage_end_ms;
    bool loses_responses; /* at first every other one to CANARY_CHOOSE, which is carried out */
    size_t chooses;
    struct buf text;
} w;

static void set_up(void)
{
    w = (struct world){.settings = {.stages = {1}, .stages_count = 1, .wait_ms = WAIT_MS},
                       .changes = {COMMON},
                       .now_ms = 1,
                       .ended_ms = NEVER,
                       .overtaken_ms = NEVER,
                       .interrupt_ms = NEVER};
}

static void tear_down(void)
{
    buf_fini(&w.text);
}

static struct report_trial trial_of(const struct machine *m)
{
    uint64_t bake_ms = BAKE_MS + m->slow_ms, for_ms = w.now_ms - m->began_ms;
    uint64_t over_ms = w.ended_ms < w.overtaken_ms ? w.ended_ms : w.overtaken_ms;
    bool has_failed = (m->script == FAILS && for_ms >= 3000 + m->slow_ms) ||
                      (m->script == FAILS_AFTER_PASSING && for_ms >= bake_ms + 1000);
    struct report_trial trial = {.id = TRIAL,
                                 .error = has_failed ? HEALTH : "",
                                 .hint = m->hint,
                                 .was_unhealthy = m->is_unhealthy || m->has_just_got_sick};

    if (m->began_ms == 0 && m->is_chosen && m->script == IS_SAME)
        trial.step = REPORT_STEP_SAME;
    else if (m->began_ms == 0 && m->is_chosen && m->script == DECLINES)
        trial = (struct report_trial){.id = TRIAL, .step = REPORT_STEP_UNHEALTHY, .error = HEALTH};
    else if (m->began_ms == 0) /* what an earlier trial has left */
        trial = (struct report_trial){.id = TRIAL - 1, .step = REPORT_STEP_PASSED};
    else if (m->script == DECLINES_LATE && for_ms >= 1000)
        trial = (struct report_trial){.id = TRIAL, .step = REPORT_STEP_UNHEALTHY, .error = FULL};
    else if (m->script == HANGS || m->script == DIES || (m->keeps_lock_busy && w.now_ms > over_ms))
        trial.step = REPORT_STEP_TRYING;
    else if ((w.now_ms > over_ms && (w.now_ms > over_ms + 500 || w.ended_ms == NEVER)) ||
             (m->script == LEAVES && for_ms >= 5000))
        trial.step = m->cannot_go_back ? REPORT_STEP_FAILED : REPORT_STEP_BACK;
    else if (has_failed)
        trial.step = REPORT_STEP_FAILED;
    else
        trial.step = for_ms >= bake_ms ? REPORT_STEP_PASSED : REPORT_STEP_TRYING;
    return trial;
}

static struct report_lock lock_of(const struct machine *m)
{
    if (m->holds && (m->began_ms == 0 || trial_of(m).step != REPORT_STEP_PASSED))
        return (struct report_lock){LOCK, REPORT_LOCK_HELD, NULL};
    if ((m->is_chosen && w.now_ms < m->lock_ms) || (m->keeps_lock_busy && w.now_ms > w.ended_ms))
        return (struct report_lock){LOCK, REPORT_LOCK_WAITING, "/status/holder"};
    return (struct report_lock){.key = m->has_lock || m->holds ? LOCK : NULL};
}

/* Returns the ttl. */
static uint64_t write_report(struct machine *m, struct buf *out)
{
    const char *slash = strrchr(m->name, '/');
    char directory[32];

    snprintf(directory, sizeof(directory), "%.*s", slash != NULL ? (int)(slash - m->name) : 0,
             m->name);
    if (m->is_chosen && m->began_ms == 0 && m->lock_ms != 0 && w.now_ms >= m->lock_ms)
        m->began_ms = w.now_ms;

    const struct report_input inputs[] = {{.key = COMMON}, {.key = m->own_input}};
    bool is_stuck = m->cannot_go_back && w.now_ms > w.ended_ms;
    const struct report report = {
        .key = COMMON,
        .index = 57,
        .cluster = m->is_foreign ? "other" : "ours",
        .error = is_stuck ? "reload ended with 1" : "",
        .state = is_stuck ? REPORT_FAILED : m->state,
        .unhealthy = {.reason = m->is_unhealthy ? HEALTH : ""},
        .has_health = !m->lacks_health,
        .heartbeat_ms = m->is_single ? 0 : 30000,
        .inputs = inputs + m->lacks_common,
        .inputs_count = (size_t)(1 + (m->own_input != NULL) - m->lacks_common),
        .trial = trial_of(m),
        .template = m->template != NULL ? m->template : directory,
        .lock = lock_of(m),
        .has_two_writers = m->has_two_writers,
        .tries_again = m->tries_again,
    };

    buf_clear(out);
    report_write(out, &report);
    if (m->script == DIES && m->began_ms != 0)
        return REPORT_TTL_S - (w.now_ms - m->began_ms) / 1000;
    return REPORT_TTL_S - (m->is_gone ? 90 : 89);
}

static struct machine *machine_of(const struct fleet_machine *known)
{
    for (size_t i = 0;; i++) {
        if (strcmp(w.machines[i].name, known->name) == 0)
            return &w.machines[i];
    }
}

static enum canary_result choose(const struct canary *c, struct buf *text)
{
    size_t conditions = 0;

    for (size_t i = 0; i < c->chosen_count; i++) {
        struct machine *m = machine_of(c->chosen[i]);

        if (c->chosen[i]->standing != FLEET_LEAVING)
            continue;
        ck_assert_uint_le(++conditions, LIMIT_TXN_CONDITIONS);
        if (m->script == BEGINS_LATE && m->began_ms == 0)
            m->began_ms = w.now_ms;
        (void)write_report(m, text);
        if (!span_eq(buf_as_span(text), buf_as_span(&c->chosen[i]->report)))
            return CANARY_MISMATCH;
    }
    for (size_t i = 0; i < c->chosen_count; i++) {
        struct machine *m = machine_of(c->chosen[i]);
        bool begins = (m->script < IS_SAME || m->script > BEGINS_LATE) && m->lock_ms == 0;

        m->is_chosen = c->chosen[i]->standing != FLEET_LEAVING;
        if (m->is_chosen && begins && (m->began_ms == 0 || m->script == RESTARTS))
            m->began_ms = w.now_ms;
    }
    return w.loses_responses && w.chooses++ % 2 == 0 && w.chooses < 12 ? CANARY_UNKNOWN : CANARY_OK;
}

static void serve(struct canary *c, enum canary_action action, struct buf *text)
{
    enum canary_result result = CANARY_OK;

    if (w.now_ms >= w.outage_ms && w.now_ms < w.outage_end_ms) {
        w.renewed_ms = w.now_ms;
        result = CANARY_UNKNOWN;
    } else if (action == CANARY_READ) {
        uint64_t ttl_s = write_report(machine_of(c->reading), text);

        canary_take_report(c, buf_as_span(text), ttl_s, w.now_ms);
        return;
    } else if (action == CANARY_END) {
        w.ended_ms = w.now_ms;
    } else if (w.now_ms >= w.overtaken_ms) {
        result = CANARY_OVERTAKEN;
    } else {
        ck_assert_uint_lt(w.now_ms - w.renewed_ms, LIMIT_TRIAL_TTL_S * 1000 / 3);
        w.renewed_ms = w.now_ms;
        c->trial_id = TRIAL;
        w.written_ms = action == CANARY_WRITE ? w.now_ms : 0;
        result = action == CANARY_CHOOSE ? choose(c, text) : CANARY_OK;
    }
    canary_take_result(c, result, w.now_ms);
}

static void make_fleet(struct fleet *fleet, struct buf *text)
{
    json_t *operations = json_array();
    char key[64];

    for (size_t i = 0; i < CP_COUNT(w.changes) && w.changes[i] != NULL; i++)
        json_array_append_new(operations, json_pack("{ssss}", "key", w.changes[i], "value", "1"));
    fleet_init(fleet, "/status", "ours", operations);
    fleet->pushed = SPAN("/cfg");
    fleet_add_report(fleet, SPAN("/status/junk"), SPAN("{"), 0);
    for (size_t i = 0; i < w.count; i++) {
        uint64_t ttl_s = write_report(&w.machines[i], text);

        snprintf(key, sizeof(key), "/status/%s", w.machines[i].name);
        fleet_add_report(fleet, span_of(key), buf_as_span(text), ttl_s);
    }
    fleet_make_pools(fleet);
    json_decref(operations);
}

/* Leaves all that push would print in w.text. */
static enum exit_status push(struct machine *machines, size_t count)
{
    struct fleet fleet;
    struct canary c;
    struct buf text = {0};
    enum canary_action action;

    w.machines = machines;
    w.count = count;
    make_fleet(&fleet, &text);
    canary_init(&c, &w.settings, &fleet, w.now_ms);
    do {
        if (w.now_ms >= w.interrupt_ms)
            canary_interrupt(&c);
        action = canary_next(&c, w.now_ms);
        buf_span(&w.text, buf_as_span(&c.lines));
        buf_span(&w.text, buf_as_span(&c.warnings));
        c.lines.len = c.warnings.len = 0;
        if (action == CANARY_PAUSE)
            w.now_ms = c.wake_ms;
        else if (action != CANARY_DONE)
            serve(&c, action, &text);
        w.now_ms++;
    } while (action != CANARY_DONE && w.now_ms < 2 * WAIT_MS);

    enum exit_status status = c.status;

    ck_assert(action == CANARY_DONE && (status == EXIT_FINE) == (w.written_ms != 0));
    buf_span(&w.text, buf_as_span(&c.error));
    canary_fini(&c);
    fleet_fini(&fleet);
    buf_fini(&text);
    return status;
}

#define EXPECT(status, lines, ...)                                                                 \
    do {                                                                                           \
        struct machine machines[] = {__VA_ARGS__};                                                 \
        enum exit_status got = push(machines, CP_COUNT(machines));                                 \
        ck_assert_str_eq(buf_cstr(&w.text), lines);                                                \
        ck_assert_int_eq(got, status);                                                             \
    } while (0)

START_TEST(one_of_each_directory_tries)
{
    EXPECT(EXIT_FINE, "trying on db/a\ntrying on web/a\ndb/a passed\nweb/a passed\n",
           {.name = "web/a"}, {.name = "web/b"}, {.name = "db/a"}, {.name = "db/b"},
           {.name = "other/a", .lacks_common = true, .own_input = "/cfg/allow"});
    ck_assert_uint_le(w.written_ms, BAKE_MS + 500);
    ck_assert(w.ended_ms != NEVER && w.ended_ms > w.written_ms);
}

START_TEST(a_failure_ends_the_trial_on_all)
{
    EXPECT(EXIT_COMMAND,
           "trying on db/a\ntrying on web/a\nweb/a failed: " HEALTH "\n"
           "db/a is back at index 57\nweb/a is back at index 57\nthe change failed on 1 machine",
           {.name = "db/a"}, {.name = "web/a", .script = FAILS}, {.name = "web/b"});
}

START_TEST(a_pass_can_turn_into_a_failure)
{
    EXPECT(EXIT_COMMAND,
           "trying on db/a\ntrying on web/a\nweb/a passed\nweb/a failed: " HEALTH "\n"
           "db/a is back at index 57\nweb/a is back at index 57\nthe change failed on 1 machine",
           {.name = "db/a", .slow_ms = 5000}, {.name = "web/a", .script = FAILS_AFTER_PASSING});
}

START_TEST(stages_count_in_all)
{
    w.settings.stages[w.settings.stages_count++] = 3;
    EXPECT(EXIT_FINE, "trying on a\na passed\ntrying on b\ntrying on c\nb passed\nc passed\n",
           {.name = "a"}, {.name = "b"}, {.name = "c"}, {.name = "d"});
}

START_TEST(readers_of_other_inputs_follow)
{
    w.changes[1] = "/cfg/hosts";
    w.changes[2] = "/cfg/certs/c/key";
    EXPECT(EXIT_FINE, "trying on a\na passed\ntrying on b\nb passed\ntrying on c\nc passed\n",
           {.name = "a", .own_input = "/cfg/hosts/a"}, {.name = "b", .own_input = "/cfg/hosts/b"},
           {.name = "c", .own_input = "/cfg/certs"}, {.name = "d", .own_input = "/cfg/certs"},
           {.name = "e", .own_input = "/cfg/hosts/a"}, {.name = "f", .own_input = "/cfg/certs/f"});
}

START_TEST(health_comes_first_and_failed_counts)
{
    w.settings.stages[0] = 3;
    EXPECT(EXIT_FINE,
           "trying on d\ntrying on c\ntrying on a\nd passed\nc passed\n"
           "a passed only check and reload: it has no --health\n",
           {.name = "a", .lacks_health = true}, {.name = "b", .lacks_health = true},
           {.name = "c", .state = REPORT_FAILED}, {.name = "d"}, {.name = "e", .is_gone = true},
           {.name = "f", .is_single = true});
}

START_TEST(those_that_have_not_begun_are_replaced)
{
    w.loses_responses = _i == 1;
    EXPECT(EXIT_FINE,
           "a does not answer\nb cannot try the change: " HEALTH "\nc would keep its files\n"
           "trying on d\nd passed\n",
           {.name = "a", .script = IS_SILENT}, {.name = "b", .script = DECLINES},
           {.name = "c", .script = IS_SAME}, {.name = "d"}, {.name = "e"});
}

START_TEST(one_that_begins_at_the_last_moment_stays)
{
    w.loses_responses = _i == 1;
    EXPECT(EXIT_FINE, "trying on a\na passed\n", {.name = "a", .script = BEGINS_LATE},
           {.name = "b"});
    ck_assert_uint_ge(w.written_ms, CANARY_SILENCE_MS + BAKE_MS);
}

START_TEST(one_that_restarts_at_the_last_moment_must_pass_again)
{
    w.settings.stages[0] = 2;
    EXPECT(EXIT_FINE, "trying on a\na passed\nb does not answer\na passed\n",
           {.name = "a", .script = RESTARTS}, {.name = "b", .script = IS_SILENT});
}

START_TEST(silence_after_trying_is_no_pass)
{
    w.settings.wait_ms = 60000;
    EXPECT(EXIT_COMMAND,
           "trying on a\na has not passed\na is not back yet; it goes back by itself\n"
           "the trial has not passed within the time of --wait",
           {.name = "a", .script = HANGS}, {.name = "b"});
    ck_assert_uint_le(w.now_ms, 60100);
}

START_TEST(a_machine_that_dies_has_failed)
{
    EXPECT(EXIT_COMMAND,
           "trying on a\na failed: it is gone\n"
           "a is gone, and may keep the change until its pull starts\n"
           "the change failed on 1 machine",
           {.name = "a", .script = DIES}, {.name = "b"});
}

START_TEST(a_machine_that_goes_back_by_itself_has_failed)
{
    EXPECT(EXIT_COMMAND,
           "trying on a\na failed: it has left the trial\na is back at index 57\n"
           "the change failed on 1 machine",
           {.name = "a", .script = LEAVES}, {.name = "b"});
}

START_TEST(it_is_written_if_all_files_would_stay)
{
    EXPECT(EXIT_FINE, "a would keep its files\nb would keep its files\n",
           {.name = "a", .script = IS_SAME}, {.name = "b", .script = IS_SAME});
}

START_TEST(a_revert_gets_past_machines_that_cannot_be_asked)
{
    EXPECT(EXIT_FINE, "a would keep its files\nb does not answer\n",
           {.name = "a", .script = IS_SAME}, {.name = "b", .script = IS_SILENT},
           {.name = "c", .is_single = true}, {.name = "d", .is_gone = true},
           {.name = "e", .is_unhealthy = true});
}

START_TEST(same_files_are_no_pass_on_an_unhealthy_machine)
{
    EXPECT(EXIT_UNHEALTHY,
           "a would keep its files, but is unhealthy\n"
           "no machine can try the change: a would keep its files, but is unhealthy",
           {.name = "a", .script = IS_SAME, .has_just_got_sick = true});
}

START_TEST(same_files_on_an_unhealthy_machine_excuse_no_other)
{
    EXPECT(EXIT_UNHEALTHY,
           "a would keep its files, but is unhealthy\nb does not answer\n"
           "no machine in /status can try the change",
           {.name = "a", .script = IS_SAME, .has_just_got_sick = true},
           {.name = "b", .script = IS_SILENT});
}

START_TEST(an_unhealthy_directory_that_keeps_its_files_blocks_nothing)
{
    EXPECT(EXIT_FINE,
           "trying on web/a\ndb/a would keep its files, but is unhealthy\nweb/a passed\n"
           "Warning: no machine in /status/db has tried the change: db/a would keep its files, but "
           "is unhealthy\n",
           {.name = "db/a", .script = IS_SAME, .is_unhealthy = true}, {.name = "web/a"});
}

START_TEST(same_files_are_no_pass_while_a_healthy_machine_is_not_asked)
{
    w.settings = (struct canary_settings){
        .names = (const char *[]){"a"}, .names_count = 1, .wait_ms = WAIT_MS};
    EXPECT(EXIT_UNHEALTHY, "a would keep its files\nno machine can try the change: b was not asked",
           {.name = "a", .script = IS_SAME}, {.name = "b"});
}

START_TEST(an_unhealthy_machine_is_not_asked_beside_a_healthy_one)
{
    w.settings.stages[0] = 3;
    EXPECT(EXIT_FINE, "trying on c\nc passed only check and reload: it has no --health\n",
           {.name = "a", .is_unhealthy = true}, {.name = "b", .state = REPORT_UNHEALTHY},
           {.name = "c", .lacks_health = true});
}

START_TEST(a_fix_is_tried_where_no_healthy_machine_is_left)
{
    w.settings.stages[w.settings.stages_count++] = 2;
    EXPECT(EXIT_FINE,
           "c does not answer\nd would keep its files, but is unhealthy\n"
           "trying on a\na was unhealthy before the change\na passed\n"
           "trying on b\nb was unhealthy before the change\nb passed\n",
           {.name = "a", .is_unhealthy = true}, {.name = "b", .is_unhealthy = true},
           {.name = "c", .script = IS_SILENT},
           {.name = "d", .script = IS_SAME, .has_just_got_sick = true});
}

START_TEST(an_unhealthy_machine_tries_the_input_that_only_it_reads)
{
    w.changes[1] = "/cfg/hosts";
    EXPECT(EXIT_FINE,
           "trying on b\nb passed\ntrying on a\na was unhealthy before the change\na passed\n",
           {.name = "a", .is_unhealthy = true, .own_input = "/cfg/hosts/a"}, {.name = "b"});
}

#define HOST(id, ...) {.name = id, .own_input = "/cfg/hosts/" id, __VA_ARGS__}

/* Together the waves take longer than --wait. */
START_TEST(host_files_go_in_waves_that_double)
{
    w.changes[0] = "/cfg/hosts";
    w.settings.wait_ms = BAKE_MS + 1000;
    EXPECT(EXIT_FINE,
           "trying on a\na passed\ntrying on b\nb passed\n"
           "trying on c\nd would keep its files\ntrying on e\nc passed\ne passed\n"
           "trying on f\ntrying on g\ntrying on h\ntrying on i\n"
           "f passed\ng passed\nh passed\ni passed\ntrying on j\nj passed\n",
           HOST("a"), HOST("b"), HOST("c"), HOST("d", .script = IS_SAME), HOST("e"), HOST("f"),
           HOST("g"), HOST("h"), HOST("i"), HOST("j"));
}

START_TEST(a_wave_has_the_size_of_its_stage_and_its_own_template)
{
    w.changes[0] = "/cfg/hosts";
    w.settings.stages[0] = 2;
    EXPECT(EXIT_FINE,
           "trying on x/a\ntrying on x/b\ntrying on y/a\ntrying on y/b\n"
           "x/a passed\nx/b passed\ny/a passed\ny/b passed\n"
           "trying on x/c\ntrying on x/d\ntrying on y/c\nx/c passed\ny/c passed\nx/d passed\n"
           "trying on x/e\nx/e passed\n",
           HOST("x/a"), HOST("x/b"), HOST("x/c"), HOST("x/d", .slow_ms = 3000), HOST("x/e"),
           HOST("y/a"), HOST("y/b"), HOST("y/c"));
}

START_TEST(named_machines_begin_together)
{
    w.settings.names = (const char *[]){"b", "c"};
    w.settings.names_count = 2;
    EXPECT(EXIT_FINE, "trying on b\ntrying on c\nb passed\nc passed\n", {.name = "a"},
           {.name = "b"}, {.name = "c"});
}

START_TEST(total_timeout_limits_all_waves)
{
    w.changes[0] = "/cfg/hosts";
    w.settings.limit_ms = BAKE_MS + 5000;
    EXPECT(EXIT_COMMAND,
           "trying on a\na passed\ntrying on b\nb has not passed\n"
           "a is not back yet; it goes back by itself\nb is not back yet; it goes back by itself\n"
           "the trial has not passed within the time of --wait",
           HOST("a"), HOST("b"));
}

/* d was asked only for its input, so the second stage wants another reader of that. */
START_TEST(each_stage_takes_more_readers_of_an_input)
{
    w.changes[1] = "/cfg/certs";
    w.settings.stages[w.settings.stages_count++] = 2;
    EXPECT(EXIT_FINE, "trying on a\na passed\ntrying on d\nd passed\ntrying on e\ne passed\n",
           {.name = "a"}, {.name = "b"}, {.name = "d", .own_input = "/cfg/certs"},
           {.name = "e", .own_input = "/cfg/certs"}, {.name = "f", .own_input = "/cfg/certs"});
}

START_TEST(what_no_machine_reads_is_written)
{
    w.changes[0] = "/cfg/README";
    EXPECT(EXIT_FINE,
           "Warning: no machine reads /cfg/README\nno machine reads a key that changes, so there "
           "is nothing to try\n",
           {.name = "a"});
}

START_TEST(nothing_is_written_if_no_machine_reads_below_the_key)
{
    w.changes[0] = "/cfg/README";
    EXPECT(EXIT_UNHEALTHY,
           "no machine in /status reads a key that changes, so push without a canary",
           {.name = "a", .lacks_common = true, .own_input = "/cfg2/all"},
           {.name = "b", .is_foreign = true},
           {.name = "too old to name its layers", .lacks_common = true});
}

START_TEST(a_machine_that_cannot_go_back_is_not_waited_for)
{
    EXPECT(EXIT_COMMAND,
           "trying on db/a\ntrying on web/a\nweb/a failed: " HEALTH "\n"
           "web/a is not back: reload ended with 1\ndb/a is not back: reload ended with 1\n"
           "the change failed on 1 machine",
           {.name = "db/a", .cannot_go_back = true},
           {.name = "web/a", .script = FAILS, .cannot_go_back = true});
    ck_assert_uint_le(w.now_ms, 5000);
}

START_TEST(failures_after_the_first_are_counted)
{
    w.settings.stages[0] = 2;
    EXPECT(EXIT_COMMAND,
           "trying on a\ntrying on b\na failed: " HEALTH "\nb failed: " HEALTH "\n"
           "a is back at index 57\nb is back at index 57\nthe change failed on 2 machines",
           {.name = "a", .script = FAILS}, {.name = "b", .script = FAILS, .slow_ms = 300});
}

START_TEST(a_directory_of_unable_machines_stops_it)
{
    EXPECT(EXIT_UNHEALTHY,
           "trying on web/a\ndb/a cannot try the change: " HEALTH "\nweb/a is back at index 57\n"
           "no machine in /status/db can try the change",
           {.name = "db/a", .script = DECLINES}, {.name = "web/a"});
}

START_TEST(a_directory_without_candidates_gets_a_warning)
{
    EXPECT(EXIT_FINE,
           "trying on web/a\nweb/a passed\n"
           "Warning: no machine in /status/db has tried the change: db/a is gone\n",
           {.name = "db/a", .is_gone = true}, {.name = "web/a"});
}

START_TEST(nothing_starts_without_a_candidate)
{
    EXPECT(EXIT_UNHEALTHY, "no machine can try the change: a is gone",
           {.name = "a", .is_gone = true});
    ck_assert_uint_eq(w.renewed_ms, 0);
}

#define OTHER "Warning: no machine in /status/web/x has tried the change: web/x/a was not asked\n"

START_TEST(names_pick_machines)
{
    static const struct {
        const char *name, *lines;
    } cases[] = {
        {"web/b", "trying on web/b\nweb/b passed\n" OTHER},
        {"/status/web/b", "trying on web/b\nweb/b passed\n" OTHER},
        {"b", "trying on web/b\nweb/b passed\n" OTHER},
        {"a", "a can mean 2 machines; give a whole name, such as web/x/a"},
        {"c", "c cannot try the change: it is gone"},
        {"d", "web/d cannot try the change: " HEALTH "\nweb/d cannot try the change"},
        {"eb/b", "eb/b has no report in /status, or reads no key that changes"},
    };

    w.settings.stages_count = 0;
    w.settings.names = &cases[_i].name;
    w.settings.names_count = 1;
    EXPECT(_i < 3 ? EXIT_FINE : EXIT_UNHEALTHY, cases[_i].lines, {.name = "web/a"},
           {.name = "web/b"}, {.name = "web/c", .is_gone = true},
           {.name = "web/d", .script = DECLINES}, {.name = "web/x/a", .script = IS_SAME});
}

START_TEST(a_plain_write_wins)
{
    w.overtaken_ms = 4500;
    EXPECT(EXIT_SERVER, "trying on a\na is back at index 57\n" CANARY_OVERTAKEN_TEXT,
           {.name = "a"});
}

START_TEST(a_signal_ends_it_at_once)
{
    w.interrupt_ms = 4500;
    EXPECT(EXIT_SERVER, "trying on a\nthe trial was interrupted", {.name = "a"});
    ck_assert_uint_le(w.ended_ms, 4700);
}

START_TEST(an_outage_ends_it_only_if_it_lasts)
{
    w.outage_ms = 1000;
    w.outage_end_ms = w.outage_ms + CANARY_OUTAGE_MS + 2000 * (uint64_t)_i - 1000;
    EXPECT(_i == 0 ? EXIT_FINE : EXIT_CONNECTION,
           _i == 0 ? "trying on a\na passed\n"
                   : "trying on a\na is not back yet; it goes back by itself\n"
                     "the servers do not answer, so the trial is over",
           {.name = "a"});
}

/* Each has a directory of its own. */
START_TEST(the_limit_of_machines_holds)
{
    size_t count = LIMIT_TRIAL_MACHINES + (size_t)_i;
    struct machine *machines = mem_zalloc(count * sizeof(*machines));
    char(*names)[24] = mem_alloc(count * sizeof(*names));

    for (size_t i = 0; i < count; i++) {
        snprintf(names[i], sizeof(names[i]), "%zu/m", i);
        machines[i] = (struct machine){.name = names[i], .script = i < 200 ? IS_SAME : PASSES};
    }
    ck_assert_int_eq(push(machines, count), _i == 0 ? EXIT_FINE : EXIT_UNHEALTHY);
    ck_assert(_i == 0 ||
              (!machines[0].is_chosen && strstr(buf_cstr(&w.text), "needs 1001") != NULL));
    mem_free(machines);
    mem_free(names);
}

/* As with reports that are named /status/{host}/app. */
START_TEST(directories_of_one_template_go_in_waves)
{
    const char *template = _i == 0 ? "" : "/cfg/t";

    EXPECT(EXIT_COMMAND,
           "trying on a/app\na/app passed\ntrying on b/app\nb/app passed\n"
           "trying on c/app\ntrying on d/app\nd/app failed: " HEALTH "\n"
           "a/app is back at index 57\nb/app is back at index 57\nc/app is back at index 57\n"
           "d/app is back at index 57\nthe change failed on 1 machine",
           {.name = "a/app", .template = template}, {.name = "b/app", .template = template},
           {.name = "c/app", .template = template},
           {.name = "d/app", .template = template, .script = FAILS},
           {.name = "e/app", .template = template});
}

START_TEST(each_template_of_a_directory_gets_a_canary)
{
    EXPECT(EXIT_FINE, "trying on a\na passed\ntrying on c\ntrying on e\nc passed\ne passed\n",
           {.name = "a", .template = "cache"}, {.name = "b", .template = "cache"},
           {.name = "c", .template = "app"}, {.name = "d", .template = "app"}, {.name = "e"},
           {.name = "f", .template = "db", .lacks_common = true, .own_input = "/cfg/db"});
}

START_TEST(a_template_that_nobody_has_tried_is_named)
{
    EXPECT(_i == 0 ? EXIT_FINE : EXIT_UNHEALTHY,
           _i == 0 ? "trying on a\na passed\n"
                     "Warning: no machine with the template app has tried the change: b is gone\n"
                   : "trying on a\na passed\nb does not answer\na is back at index 57\n"
                     "no machine with the template app can try the change",
           {.name = "a"},
           {.name = "b", .template = "app", .is_gone = _i == 0, .script = IS_SILENT});
}

START_TEST(too_many_host_files_are_refused_before_the_first_wave)
{
    size_t count = LIMIT_TRIAL_MACHINES + 1;
    struct machine *machines = mem_zalloc(count * sizeof(*machines));
    char(*inputs)[24] = mem_alloc(count * sizeof(*inputs));

    for (size_t i = 0; i < count; i++) {
        snprintf(inputs[i], sizeof(inputs[i]), "/cfg/hosts/h%zu", i);
        machines[i] = (struct machine){.name = strrchr(inputs[i], '/') + 1, .own_input = inputs[i]};
    }
    w.changes[0] = "/cfg/hosts";
    if (_i == 1) /* the advice */
        w.settings = (struct canary_settings){
            .names = &machines[7].name, .names_count = 1, .wait_ms = WAIT_MS};
    ck_assert_int_eq(push(machines, count), _i == 0 ? EXIT_UNHEALTHY : EXIT_FINE);
    ck_assert_ptr_nonnull(strstr(buf_cstr(&w.text), _i == 0 ? "needs 1001 machines" : "980 more"));
    ck_assert(_i == 1 || w.renewed_ms == 0);
    mem_free(machines);
    mem_free(inputs);
}

START_TEST(one_that_declines_after_trying_is_replaced)
{
    w.loses_responses = _i == 1;
    EXPECT(EXIT_FINE, "trying on a\na cannot try the change: " FULL "\ntrying on b\nb passed\n",
           {.name = "a", .script = DECLINES_LATE}, {.name = "b"}, {.name = "c"});
}

START_TEST(a_report_with_two_writers_is_no_candidate)
{
    EXPECT(EXIT_UNHEALTHY, "no machine can try the change: a shares its report with another pull",
           {.name = "a", .has_two_writers = true});
}

START_TEST(the_hint_of_a_failure_is_shown_once)
{
    EXPECT(EXIT_COMMAND,
           "trying on a\na failed: " HEALTH "\nNote: a says: try --grace\na is back at index 57\n"
           "the change failed on 1 machine",
           {.name = "a", .script = FAILS, .hint = "try --grace"});
}

START_TEST(unread_keys_are_named_beside_a_trial)
{
    w.changes[1] = "/cfg/hosts/a.yml";
    w.changes[2] = "/cfg/hosts/b";
    EXPECT(EXIT_FINE,
           "Warning: no machine reads /cfg/hosts/a.yml\ntrying on a\na passed\n"
           "Warning: no machine that reads /cfg/hosts/b has tried the change: b is gone\n",
           HOST("a"), HOST("b", .is_gone = true));
}

#define WAITS      " waits for the lock " LOCK ", which holder holds"
#define STUCK(...) {.name = "holder", .holds = true, .is_unhealthy = true, __VA_ARGS__}
#define ELSEWHERE  .lacks_common = true, .own_input = "/cfg/other"

START_TEST(one_that_waits_for_its_lock_is_not_silent)
{
    EXPECT(EXIT_FINE, "a" WAITS "\ntrying on a\na passed\n",
           {.name = "a", .has_lock = true, .lock_ms = 5 * CANARY_SILENCE_MS}, {.name = "b"},
           {.name = "holder",
            .holds = true,
            .is_unhealthy = _i == 1,
            .tries_again = _i == 1,
            ELSEWHERE});
}

/* It gets the lock never, or too late for its bake. */
START_TEST(waiting_for_the_lock_is_no_evidence)
{
    w.settings.wait_ms = 60000;
    EXPECT(EXIT_UNHEALTHY,
           _i == 0 ? "a" WAITS "\na has not passed: it had to wait for its lock\n"
                     "the trial has not passed within the time of --wait"
                   : "a" WAITS "\ntrying on a\na has not passed: it had to wait for its lock\n"
                     "a is not back yet; it goes back by itself\n"
                     "the trial has not passed within the time of --wait",
           {.name = "a", .has_lock = true, .lock_ms = _i == 0 ? NEVER : 55000});
}

START_TEST(an_unhealthy_holder_is_asked_first)
{
    w.settings.names = (const char *[]){"b"};
    w.settings.names_count = (size_t)_i;
    EXPECT(EXIT_FINE,
           _i == 0 ? "trying on holder\nholder was unhealthy before the change\nholder passed\n"
                   : "trying on holder\nholder was unhealthy before the change\nholder passed\n"
                     "trying on b\nb passed\n",
           {.name = "a", .has_lock = true}, {.name = "b", .has_lock = true}, STUCK());
}

START_TEST(any_other_unhealthy_holder_ends_it_at_once)
{
#define BLOCKED "a" WAITS "\na" WAITS ". That machine is unhealthy: repair it, or stop its pull"
    const struct machine holders[] = {STUCK(ELSEWHERE), STUCK(.script = IS_SAME)};

    EXPECT(EXIT_UNHEALTHY,
           _i == 0 ? BLOCKED : "holder would keep its files, but is unhealthy\n" BLOCKED,
           {.name = "a", .has_lock = true, .lock_ms = NEVER}, holders[_i]);
    ck_assert_uint_le(w.now_ms, 500);
}

START_TEST(an_unhealthy_holder_stops_no_trial_that_needs_no_lock)
{
    EXPECT(EXIT_FINE, _i == 0 ? "trying on a\na passed\n" : "a would keep its files\n",
           {.name = "a", .has_lock = _i == 1, .script = _i == 0 ? PASSES : IS_SAME},
           STUCK(ELSEWHERE));
}

START_TEST(one_that_cannot_get_the_lock_to_go_back_is_not_waited_for)
{
    w.settings.stages[0] = 2;
    EXPECT(EXIT_COMMAND,
           "trying on a\ntrying on b\nb failed: " HEALTH "\na" WAITS "\na" WAITS
           ". That machine is unhealthy, so this one keeps the change until the lock is free\n"
           "b is back at index 57\nthe change failed on 1 machine",
           {.name = "a", .has_lock = true, .keeps_lock_busy = true}, {.name = "b", .script = FAILS},
           STUCK(ELSEWHERE));
}

/* Also if only a later wave has such a machine. */
START_TEST(nothing_starts_inside_the_lock_of_a_canary)
{
    w.changes[0] = "/cfg/hosts";
    w.settings.fence = _i == 0 ? SPAN("/locks/deploy@3\n" LOCK "@5") : SPAN(LOCK "2@5");
    EXPECT(_i == 0 ? EXIT_UNHEALTHY : EXIT_FINE,
           _i == 0 ? "b needs the lock " LOCK
                     ", and this push runs inside it; give copse lock another key"
                   : "trying on a\na passed\ntrying on b\nb passed\n",
           HOST("a"), HOST("b", .has_lock = true));
}

int main(void)
{
    Suite *suite = suite_create("canary");
    TCase *rules = tcase_create("rules");

    tcase_add_checked_fixture(rules, set_up, tear_down);
    tcase_set_timeout(rules, 120);
    tcase_add_test(rules, one_of_each_directory_tries);
    tcase_add_test(rules, a_failure_ends_the_trial_on_all);
    tcase_add_test(rules, a_pass_can_turn_into_a_failure);
    tcase_add_test(rules, stages_count_in_all);
    tcase_add_test(rules, readers_of_other_inputs_follow);
    tcase_add_test(rules, health_comes_first_and_failed_counts);
    tcase_add_loop_test(rules, those_that_have_not_begun_are_replaced, 0, 2);
    tcase_add_loop_test(rules, one_that_begins_at_the_last_moment_stays, 0, 2);
    tcase_add_test(rules, one_that_restarts_at_the_last_moment_must_pass_again);
    tcase_add_test(rules, silence_after_trying_is_no_pass);
    tcase_add_test(rules, a_machine_that_dies_has_failed);
    tcase_add_test(rules, a_machine_that_goes_back_by_itself_has_failed);
    tcase_add_test(rules, it_is_written_if_all_files_would_stay);
    tcase_add_test(rules, a_revert_gets_past_machines_that_cannot_be_asked);
    tcase_add_test(rules, same_files_are_no_pass_on_an_unhealthy_machine);
    tcase_add_test(rules, same_files_on_an_unhealthy_machine_excuse_no_other);
    tcase_add_test(rules, an_unhealthy_directory_that_keeps_its_files_blocks_nothing);
    tcase_add_test(rules, same_files_are_no_pass_while_a_healthy_machine_is_not_asked);
    tcase_add_test(rules, an_unhealthy_machine_is_not_asked_beside_a_healthy_one);
    tcase_add_test(rules, a_fix_is_tried_where_no_healthy_machine_is_left);
    tcase_add_test(rules, an_unhealthy_machine_tries_the_input_that_only_it_reads);
    tcase_add_test(rules, host_files_go_in_waves_that_double);
    tcase_add_test(rules, a_wave_has_the_size_of_its_stage_and_its_own_template);
    tcase_add_test(rules, named_machines_begin_together);
    tcase_add_test(rules, total_timeout_limits_all_waves);
    tcase_add_test(rules, each_stage_takes_more_readers_of_an_input);
    tcase_add_test(rules, what_no_machine_reads_is_written);
    tcase_add_test(rules, nothing_is_written_if_no_machine_reads_below_the_key);
    tcase_add_test(rules, a_machine_that_cannot_go_back_is_not_waited_for);
    tcase_add_test(rules, failures_after_the_first_are_counted);
    tcase_add_test(rules, a_directory_of_unable_machines_stops_it);
    tcase_add_test(rules, a_directory_without_candidates_gets_a_warning);
    tcase_add_test(rules, nothing_starts_without_a_candidate);
    tcase_add_loop_test(rules, names_pick_machines, 0, 7);
    tcase_add_test(rules, a_plain_write_wins);
    tcase_add_test(rules, a_signal_ends_it_at_once);
    tcase_add_loop_test(rules, an_outage_ends_it_only_if_it_lasts, 0, 2);
    tcase_add_loop_test(rules, the_limit_of_machines_holds, 0, 2);
    tcase_add_loop_test(rules, directories_of_one_template_go_in_waves, 0, 2);
    tcase_add_test(rules, each_template_of_a_directory_gets_a_canary);
    tcase_add_loop_test(rules, a_template_that_nobody_has_tried_is_named, 0, 2);
    tcase_add_loop_test(rules, too_many_host_files_are_refused_before_the_first_wave, 0, 2);
    tcase_add_loop_test(rules, one_that_declines_after_trying_is_replaced, 0, 2);
    tcase_add_test(rules, a_report_with_two_writers_is_no_candidate);
    tcase_add_test(rules, the_hint_of_a_failure_is_shown_once);
    tcase_add_test(rules, unread_keys_are_named_beside_a_trial);
    tcase_add_loop_test(rules, one_that_waits_for_its_lock_is_not_silent, 0, 2);
    tcase_add_loop_test(rules, waiting_for_the_lock_is_no_evidence, 0, 2);
    tcase_add_loop_test(rules, an_unhealthy_holder_is_asked_first, 0, 2);
    tcase_add_loop_test(rules, any_other_unhealthy_holder_ends_it_at_once, 0, 2);
    tcase_add_loop_test(rules, an_unhealthy_holder_stops_no_trial_that_needs_no_lock, 0, 2);
    tcase_add_test(rules, one_that_cannot_get_the_lock_to_go_back_is_not_waited_for);
    tcase_add_loop_test(rules, nothing_starts_inside_the_lock_of_a_canary, 0, 2);
    suite_add_tcase(suite, rules);

    SRunner *runner = srunner_create(suite);

    srunner_run_all(runner, CK_NORMAL);

    int failed = srunner_ntests_failed(runner);

    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
