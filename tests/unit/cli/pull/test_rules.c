/* One case for each rule of a machine. A single simulated machine has proven version 1, and there
 * are no faults but those of the case. TRACE=1 prints each step. */
#include "base/mem.h"
#include "test_machines.h"
#include "world.h"

#include <stdio.h>
#include <stdlib.h>

#define S        UINT64_C(1000)
#define BAKE_MS  (5 * S)
#define LIMIT_MS (600 * S)

static struct world *w;
static struct host *h;

/* Runs until the condition holds, and returns the time that has passed. */
#define UNTIL(condition)                                                                           \
    ({                                                                                             \
        uint64_t from_ms = w->now_ms;                                                              \
        while (!(condition)) {                                                                     \
            ck_assert_msg(w->now_ms < from_ms + LIMIT_MS, "never: %s; it has loaded %s",           \
                          #condition, buf_cstr(&h->ledger.history));                               \
            world_tick(w);                                                                         \
        }                                                                                          \
        w->now_ms - from_ms;                                                                       \
    })
#define LOADED(texts) ck_assert_str_eq(buf_cstr(&h->ledger.history), texts)
#define TAKES(ms, least_ms, most_ms)                                                               \
    do {                                                                                           \
        uint64_t taken_ms = (ms), from = (least_ms);                                               \
        ck_assert_msg(taken_ms >= from && taken_ms <= (most_ms), "it has taken %" PRIu64 " ms",    \
                      taken_ms);                                                                   \
    } while (0)

static void pass(uint64_t ms)
{
    for (uint64_t end_ms = w->now_ms + ms; w->now_ms < end_ms;)
        world_tick(w);
}

static bool has(int text)
{
    return h->service.loaded.text == text;
}

static bool is_current(void)
{
    return world_seems_current(w, h);
}

static bool says(const char *text)
{
    return h->stored.len > 0 && strstr(h->parsed.error, text) != NULL;
}

static int push(enum flaw flaw)
{
    world_write(w, world_make_change(w, flaw));
    return w->tree;
}

static void change_live(void)
{
    w->retired_live = w->live = ++w->index;
}

static void restart(void)
{
    host_kill(w, h);
    h->dead_until_ms = 0;
    world_tick(w);
}

static void begin_trial(enum flaw flaw)
{
    w->trial.id = ++w->index;
    w->trial.end_ms = MACHINE_NEVER;
    w->trial.base = w->tree;
    w->trial.change = world_make_change(w, flaw);
    w->trial.chosen = 1;
}

static bool has_step(enum report_step step)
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

static void tear_down(void)
{
    host_fini(h);
    mem_free(w);
}

static void set_up(void)
{
    set_up_new();
    push(FLAW_NONE);
    UNTIL(is_current());
    pass(MACHINE_BOOT_MS + 5 * S); /* no heartbeat is near */
}

static void start_without_files(void)
{
    tear_down();
    set_up_new();
}

static void set_grace(uint64_t grace_ms)
{
    h->rules.grace_ms = grace_ms;
    restart();
    pass(MACHINE_BOOT_MS);
}

/* ---- which files are in place ---- */

START_TEST(going_back_uses_the_newest_live_data)
{
    push(FLAW_HEALTH);
    UNTIL(has(2));
    change_live();
    UNTIL(has(1));
    ck_assert_uint_eq(h->service.loaded.live, w->live);
    UNTIL(h->parsed.refused != 0);
    change_live();
    TAKES(UNTIL(h->service.loaded.live == w->live), 0, S);
    pass(LIMIT_MS);
    LOADED("1 2 1 2 1");
}
END_TEST

START_TEST(it_goes_back_after_a_restart_without_servers)
{
    push(FLAW_HEALTH);
    UNTIL(has(2));
    change_live();
    UNTIL(h->service.loaded.live == w->live);
    w->down_until_ms = MACHINE_NEVER;
    restart();
    UNTIL(has(1));
    ck_assert_uint_eq(h->service.loaded.live, w->live);
}
END_TEST

START_TEST(live_data_arrive_while_the_newest_fails)
{
    push(_i == 0 ? FLAW_RENDER : FLAW_CHECK);
    UNTIL(h->parsed.state == REPORT_FAILED);
    pass(70 * S);

    unsigned checks = h->ledger.checks;

    for (int i = 0; i < 10; i++) {
        change_live();
        TAKES(UNTIL(h->service.loaded.live == w->live), 0, S);
    }
    ck_assert_uint_le(h->ledger.checks, checks + 11); /* the bad one waits for its retry */
    LOADED("1");
}
END_TEST

START_TEST(version_that_fails_its_check_ends_an_unproven_one)
{
    push(FLAW_NONE);
    UNTIL(has(2));
    push(FLAW_CHECK);
    TAKES(UNTIL(has(1)), 0, S);
}
END_TEST

START_TEST(failed_round_leaves_the_files_alone)
{
    h->files.text = EDITED;
    push(FLAW_CHECK);
    pass(100 * S);
    ck_assert_int_eq(h->files.text, EDITED);

    push(FLAW_NONE);
    UNTIL(is_current());
    change_live();
    w->retired_live++; /* the check refuses these live data */

    unsigned checks = h->ledger.checks;

    UNTIL(h->parsed.state == REPORT_FAILED);
    ck_assert_uint_eq(h->ledger.checks, checks + 1);
    ck_assert(!says("go back"));
}
END_TEST

START_TEST(saved_files_return_if_the_rendering_is_refused)
{
    push(FLAW_HEALTH);
    UNTIL(has(2));
    w->changes[1].flaw = FLAW_RENDER;
    UNTIL(has(1) && says("went back"));
    ck_assert(says("live data are not in place"));
}
END_TEST

START_TEST(saved_files_return_if_a_local_template_has_changed)
{
    h->local++;
    host_signal(w, h, false);
    UNTIL(h->parsed.refused != 0);
    w->live = ++w->index;
    pass(100 * S);
    LOADED("1 1! 1 1! 1");
    push(FLAW_NONE);
    pass(100 * S);
    LOADED("1 1! 1 1! 1 2! 1 2! 1");
    h->local++;
    host_signal(w, h, false);
    TAKES(UNTIL(is_current()), BAKE_MS, BAKE_MS + S);
}
END_TEST

START_TEST(edit_during_the_bake_leaves_a_way_back)
{
    push(FLAW_NONE);
    UNTIL(has(2));
    h->files.text = EDITED;
    pass(BAKE_MS + S);
    push(FLAW_HEALTH);
    UNTIL(h->parsed.refused != 0);
    LOADED("1 2 3 2 3 2");
}
END_TEST

START_TEST(missing_files_return_without_servers)
{
    w->down_until_ms = MACHINE_NEVER;
    h->files = (struct files){0};
    TAKES(UNTIL(h->files.text == 1), 0, 30 * S);
}
END_TEST

START_TEST(change_that_was_cut_off_is_undone)
{
    h->service.reload_fails_until_ms = MACHINE_NEVER;
    h->service.blips = 1;
    push(FLAW_NONE);
    UNTIL(h->files.text == 2);
    h->service.reload_fails_until_ms = 0;
    w->down_until_ms = MACHINE_NEVER;
    restart();
    ck_assert_int_eq(h->files.text, 1);
}
END_TEST

/* ---- who is to blame ---- */

START_TEST(two_failures_refuse_a_version)
{
    uint64_t index = (push(FLAW_HEALTH), w->index);

    UNTIL(has(2));
    TAKES(UNTIL(has(1)), 2 * S, 3 * S);
    UNTIL(says("went back") && h->parsed.tries_again);
    ck_assert(h->parsed.refused == 0 && h->parsed.fails_since == index);
    TAKES(UNTIL(has(2)), BAKE_MS - S, 2 * BAKE_MS + S);
    TAKES(UNTIL(has(1)), 2 * S, 3 * S);
    UNTIL(h->parsed.refused == index);
    ck_assert(says("went back") && says("SIGHUP") && !says("--grace") && !h->parsed.tries_again);
    restart();
    pass(LIMIT_MS);
    LOADED("1 2 1 2 1");
    ck_assert(h->parsed.refused == index && h->parsed.fails_since == index);
}
END_TEST

START_TEST(second_attempts_come_at_different_times)
{
    uint64_t least_ms = MACHINE_NEVER, most_ms = 0;

    for (int i = 0; i < 20; i++) {
        int bad = push(FLAW_HEALTH);

        UNTIL(has(bad));
        UNTIL(has(1));
        pass(BAKE_MS);
        change_live(); /* it must not cut the pause short */

        uint64_t pause_ms = UNTIL(has(bad));

        least_ms = pause_ms < least_ms ? pause_ms : least_ms;
        most_ms = pause_ms > most_ms ? pause_ms : most_ms;
        UNTIL(has(1));
    }
    ck_assert(least_ms < 2 * S && most_ms > 3 * S && most_ms <= BAKE_MS + S);
}
END_TEST

START_TEST(one_coincidence_does_not_refuse_a_version)
{
    push(FLAW_NONE);
    UNTIL(has(2));
    h->service.sick_until_ms = w->now_ms + 200 * S;
    pass(190 * S);
    LOADED("1 2 1");
    ck_assert(h->parsed.state == REPORT_FAILED && !h->parsed.tries_again);
    UNTIL(is_current());
    LOADED("1 2 1 2");
}
END_TEST

START_TEST(second_attempt_waits_while_the_machine_is_sick_again)
{
    push(FLAW_NONE);
    UNTIL(has(2));
    h->service.blips = 3;
    UNTIL(h->machine.memory.suspect.verdict == VERDICT_SECOND_ATTEMPT);
    h->service.sick_until_ms = w->now_ms + 30 * S;
    UNTIL(is_current());
    LOADED("1 2 1 2");
}
END_TEST

START_TEST(second_attempt_is_patient_with_a_slow_start)
{
    h->service.start_ms = 20 * S;
    push(FLAW_NONE);
    UNTIL(says("needed 20 s to pass, so try --grace 22"));
    UNTIL(has(2));
    TAKES(UNTIL(is_current()), 20 * S + BAKE_MS, 22 * S + BAKE_MS);
    LOADED("1 2 1 2");
}
END_TEST

START_TEST(patience_ends_after_a_minute)
{
    push(FLAW_HEALTH);
    UNTIL(has(2));
    h->service.sick_until_ms = w->now_ms + 200 * S;
    UNTIL(has(1));
    UNTIL(has(2));
    TAKES(UNTIL(has(1)), 60 * S, 70 * S);
}
END_TEST

START_TEST(boot_does_not_refuse_a_second_attempt)
{
    push(FLAW_NONE);
    UNTIL(has(2));
    h->service.blips = 3;
    UNTIL(has(1));
    UNTIL(has(2));
    h->service.start_ms = 6 * S;
    host_reboot(w, h, S);
    UNTIL(is_current());
    LOADED("1 2 1 2");
}
END_TEST

START_TEST(failed_probe_does_not_keep_a_bad_change)
{
    h->service.blips = 1;
    push(FLAW_HEALTH);
    UNTIL(has(2));
    TAKES(UNTIL(has(1)), 12 * S, 13 * S);
    UNTIL(has(2));
    TAKES(UNTIL(has(1)), 2 * S, 3 * S);
    pass(LIMIT_MS);
    LOADED("1 2 1 2 1");
}
END_TEST

START_TEST(boot_does_not_keep_a_bad_change)
{
    h->service.start_ms = 6 * S;
    host_reboot(w, h, S);
    push(FLAW_HEALTH);
    UNTIL(h->parsed.refused != 0);
    LOADED("1 2 1 2 1");
}
END_TEST

START_TEST(fix_for_a_sick_machine_has_ten_seconds)
{
    h->service.needs_text = 2;
    h->service.start_ms = 9 * S;
    push(FLAW_NONE);
    UNTIL(is_current());
    LOADED("1 2");
}
END_TEST

START_TEST(newest_is_kept_if_the_proven_version_fails_too)
{
    set_grace(4 * S);
    h->service.sick_until_ms = w->now_ms + 100 * S;

    uint64_t index = (push(FLAW_NONE), w->index);

    UNTIL(has(2));
    UNTIL(has(1));
    TAKES(UNTIL(has(2)), 14 * S, 15 * S);
    UNTIL(says("the files stay"));
    ck_assert(h->parsed.fails_since != 0 && h->parsed.fails_since < index);
    restart();
    UNTIL(is_current());
    LOADED("1 2 1 2");
}
END_TEST

START_TEST(newest_is_kept_if_no_reload_works)
{
    h->service.sick_until_ms = h->service.reload_fails_until_ms = w->now_ms + 100 * S;
    push(FLAW_NONE);
    UNTIL(h->files.text == 2);
    TAKES(UNTIL(h->files.text == 1), 10 * S, 11 * S);
    TAKES(UNTIL(h->files.text == 2), 10 * S, 11 * S);
    UNTIL(is_current());
    LOADED("1 2");
}
END_TEST

START_TEST(patient_attempt_repeats_a_reload)
{
    h->service.blips = 1;
    h->service.reload_fails_until_ms = w->now_ms + 5 * S;
    push(FLAW_HEALTH);
    UNTIL(h->files.text == 2);
    TAKES(UNTIL(h->files.text == 1), 12 * S, 14 * S); /* the reload has used part of the time */
    LOADED("1 2 1");
}
END_TEST

START_TEST(content_that_breaks_the_reload_is_refused)
{
    unsigned reloads = h->ledger.reloads;

    push(FLAW_RELOAD);
    pass(LIMIT_MS);
    ck_assert(h->parsed.refused != 0 && h->files.text == 1);
    ck_assert_uint_eq(h->ledger.reloads, reloads + 4);
}
END_TEST

START_TEST(files_from_before_are_a_way_back_only_if_they_passed)
{
    start_without_files();
    h->service.needs_text = EDITED;
    h->service.loaded = h->files = (struct files){.text = EDITED};
    h->service.blips = (unsigned)_i;
    push(FLAW_HEALTH);
    pass(100 * S);
    LOADED(_i == 0 ? "1 -1 1 -1" : "1");
}
END_TEST

START_TEST(files_from_before_prove_no_version)
{
    start_without_files();
    h->service.loaded = h->files =
        (struct files){.text = world_make_change(w, FLAW_NONE), .live = 1};
    w->changes[1].is_written = true;
    push(FLAW_HEALTH);
    UNTIL(h->parsed.refused != 0);
    world_write(w, 1);
    TAKES(UNTIL(is_current()), BAKE_MS, BAKE_MS + 2 * S);
}
END_TEST

START_TEST(machine_that_cannot_go_back_returns_to_a_version_that_passes)
{
    push(FLAW_NONE);
    UNTIL(has(2));
    h->service.blips = 3;
    w->changes[1].flaw = FLAW_CHECK;
    UNTIL(says("cannot go back"));
    UNTIL(is_current());
    LOADED("1 2");
}
END_TEST

START_TEST(single_pull_makes_one_attempt_a_run)
{
    h->rules.watches = false;
    push(FLAW_HEALTH);
    restart();
    TAKES(UNTIL(h->machine.action == ACTION_END), 2 * S + BAKE_MS, 4 * S + BAKE_MS);
    ck_assert_int_eq(machine_problem(&h->machine).status, EXIT_COMMAND);
    LOADED("1 2 1");
    for (int run = 0; run < 2; run++) {
        restart();
        UNTIL(h->machine.action == ACTION_END);
        ck_assert_int_eq(machine_problem(&h->machine).status, EXIT_COMMAND);
        LOADED("1 2 1 2 1");
    }
}
END_TEST

START_TEST(single_pull_ends_on_a_sick_machine)
{
    h->rules.watches = false;
    push(FLAW_NONE);
    restart();
    if (_i == 0)
        UNTIL(has(2));
    h->service.sick_until_ms = MACHINE_NEVER;
    UNTIL(h->machine.action == ACTION_END);
    ck_assert_int_eq(machine_problem(&h->machine).status, EXIT_COMMAND);
    LOADED(_i == 0 ? "1 2 1" : "1 2 1 2");
}
END_TEST

START_TEST(refusal_is_forgotten)
{
    push(FLAW_HEALTH);
    UNTIL(h->parsed.refused != 0);
    w->changes[2].flaw = FLAW_NONE;
    if (_i == 0) {
        host_signal(w, h, false);
    } else if (_i == 1) {
        h->rules.options++;
        restart();
    } else {
        world_write(w, 1);
        UNTIL(is_current());
        world_write(w, 2);
    }
    UNTIL(is_current());
    LOADED("1 2 1 2 1 2");
}
END_TEST

START_TEST(change_during_a_grace_does_not_prolong_it)
{
    set_grace(20 * S);
    push(FLAW_NONE);
    UNTIL(has(2));
    pass(15 * S);
    push(FLAW_NONE);
    TAKES(UNTIL(is_current()), 5 * S + BAKE_MS, 6 * S + BAKE_MS);
}
END_TEST

START_TEST(change_during_a_grace_takes_over_the_failures)
{
    set_grace(20 * S);
    push(FLAW_HEALTH);
    UNTIL(h->machine.judge.bake.failures == 2);
    change_live();
    pass(5 * S);
    push(FLAW_HEALTH);
    UNTIL(has(3));

    unsigned runs = h->ledger.runs;

    UNTIL(has(1));
    ck_assert_uint_eq(h->ledger.runs, runs + 1);
}
END_TEST

START_TEST(live_changes_do_not_keep_a_bake_from_failing)
{
    set_grace(4 * S);
    h->service.run_ms = 1500;
    push(FLAW_HEALTH);
    UNTIL(has(2));
    for (int i = 0; i < 300 && has(2); i++) {
        change_live();
        world_tick(w);
    }
    LOADED("1 2 1");
}
END_TEST

START_TEST(new_version_does_not_wait_for_a_run)
{
    h->service.run_ms = 5 * S;
    push(FLAW_HEALTH);
    UNTIL(has(2));
    pass(S);
    push(FLAW_NONE);
    TAKES(UNTIL(has(3)), 0, S);
}
END_TEST

/* ---- health ---- */

START_TEST(three_failures_in_a_row_make_it_unhealthy)
{
    h->service.blips = 2;
    pass(100 * S);
    ck_assert(h->service.blips == 0 && is_current() && h->parsed.fails_since == 0);

    unsigned runs = h->ledger.runs;

    h->service.sick_until_ms = MACHINE_NEVER;
    TAKES(UNTIL(h->ledger.runs > runs), 0, 30 * S);

    uint64_t since_s = (w->now_ms - TICK_MS) / S;

    TAKES(UNTIL(h->parsed.state == REPORT_UNHEALTHY), 2 * S - TICK_MS, 3 * S);
    ck_assert(says("it failed") && h->parsed.unhealthy.since_s == since_s);
    ck_assert(h->parsed.unhealthy.reason[0] != '\0' && h->parsed.fails_since == w->index);
    for (uint64_t pause_ms = 2 * S; pause_ms < 100 * S; pause_ms *= 2) {
        uint64_t wanted_ms = pause_ms < 30 * S ? pause_ms : 30 * S;

        runs = h->ledger.runs;
        TAKES(UNTIL(h->ledger.runs > runs), wanted_ms - S / 2, wanted_ms + S / 2);
    }
    ck_assert_uint_eq(h->parsed.unhealthy.since_s, since_s);
    h->service.sick_until_ms = 0;
    UNTIL(is_current());
    ck_assert(h->parsed.unhealthy.reason[0] == '\0' && h->parsed.fails_since == 0);
    LOADED("1");
}
END_TEST

START_TEST(restart_of_a_sick_machine_reports_no_health)
{
    uint64_t index = w->index;

    h->service.sick_until_ms = MACHINE_NEVER;
    UNTIL(h->parsed.state == REPORT_UNHEALTHY);
    change_live();
    restart();
    for (int i = 0; i < 100; i++) {
        world_tick(w);
        ck_assert(!is_current() && h->parsed.fails_since == index);
    }
    ck_assert_int_eq(h->parsed.state, REPORT_UNHEALTHY);
}
END_TEST

START_TEST(no_run_falls_into_the_grace_of_a_live_change)
{
    set_grace(20 * S);
    h->service.start_ms = 20 * S;
    for (int i = 0; i < 20; i++) {
        change_live();
        pass(23 * S);
        ck_assert_uint_eq(h->machine.judge.row.failures, 0);
    }
}
END_TEST

/* ---- boot ---- */

START_TEST(it_is_ready_after_the_first_round)
{
    host_reboot(w, h, 0);
    h->service.run_ms = 2 * S;
    push(FLAW_CHECK);

    unsigned checks = h->ledger.checks;

    UNTIL(!h->is_booting);
    ck_assert_uint_eq(h->ledger.checks, checks + 1);
    TAKES(UNTIL(h->ledger.checks > checks + 1), 57 * S, 63 * S);
}
END_TEST

START_TEST(early_readiness_holds_checks_in_place)
{
    h->rules.checks_in_place = _i < 2;
    if (_i == 1)
        h->busy_until_ms = MACHINE_NEVER;
    else
        w->down_until_ms = w->now_ms + 8 * S;
    host_reboot(w, h, 0);
    push(FLAW_NONE);
    TAKES(UNTIL(!h->is_booting), _i == 1 ? 0 : 5 * S, 6 * S);
    if (h->rules.checks_in_place)
        TAKES(UNTIL(has(2)), 29 * S, 31 * S);
    else
        TAKES(UNTIL(has(2)), 2 * S, 4 * S);
}
END_TEST

START_TEST(failed_check_is_not_repeated_in_the_first_minute)
{
    push(FLAW_CHECK);
    UNTIL(h->parsed.state == REPORT_FAILED);
    host_reboot(w, h, 0);
    w->changes[2].flaw = FLAW_NONE;
    TAKES(UNTIL(!h->is_booting), 0, S);
    change_live();
    pass(10 * S);
    ck_assert(h->service.loaded.live == w->live && says("it failed"));
    ck_assert(machine_waits_for_boot(&h->machine, w->now_ms));
    if (_i == 1)
        host_signal(w, h, false);
    TAKES(UNTIL(has(2)), _i == 1 ? 0 : 49 * S, _i == 1 ? S : 51 * S);
}
END_TEST

/* ---- trials ---- */

START_TEST(sick_machine_tries_a_fix)
{
    h->service.needs_text = 2;
    h->service.start_ms = 8 * S;
    begin_trial(FLAW_NONE);
    UNTIL(has_step(REPORT_STEP_PASSED));
    ck_assert(h->parsed.trial.was_unhealthy);
    world_write(w, 2);
    TAKES(UNTIL(is_current()), 0, S);
    LOADED("1 2");
}
END_TEST

START_TEST(trial_gets_no_second_attempt)
{
    begin_trial(_i == 0 ? FLAW_HEALTH : FLAW_RELOAD);
    UNTIL(has_step(REPORT_STEP_BACK));
    ck_assert(is_current() && h->parsed.trial.error[0] != '\0' && !h->parsed.trial.was_unhealthy);
    pass(100 * S);
    LOADED(_i == 0 ? "1 2 1" : "1");
}
END_TEST

START_TEST(trial_saves_files_that_have_never_passed)
{
    start_without_files();
    h->service.sick_until_ms = MACHINE_NEVER;
    push(FLAW_NONE);
    UNTIL(says("the files stay"));
    begin_trial(FLAW_NONE);
    UNTIL(has(2));
    w->down_until_ms = w->now_ms + 100 * S;
    restart();
    UNTIL(has(1));
    w->trial.id = 0;
    pass(100 * S);
    push(FLAW_NONE);
    pass(100 * S);
    LOADED("1 2 1 3"); /* they are no way back for a plain change */
}
END_TEST

START_TEST(canary_that_cannot_go_back_is_failed_and_takes_the_fix)
{
    begin_trial(_i == 0 ? FLAW_HEALTH : FLAW_NONE);
    UNTIL(has(2));
    w->changes[1].flaw = FLAW_CHECK;
    w->trial.end_ms = _i == 0 ? MACHINE_NEVER : 0;
    UNTIL(says("cannot go back"));
    ck_assert(h->parsed.state == REPORT_FAILED && has_step(REPORT_STEP_FAILED));
    begin_trial(FLAW_NONE);
    UNTIL(has_step(REPORT_STEP_PASSED));
    LOADED("1 2 3");
}
END_TEST

START_TEST(next_trial_is_not_compared_with_the_last_one)
{
    begin_trial(FLAW_HEALTH);
    UNTIL(has(2));
    w->trial.id = ++w->index;
    UNTIL(has_step(REPORT_STEP_BACK));
    LOADED("1 2 1 2 1");
}
END_TEST

START_TEST(revert_keeps_the_files_and_says_whether_they_are_healthy)
{
    push(FLAW_HEALTH);
    UNTIL(h->parsed.refused != 0);
    pass(10 * S);
    h->service.blips = (unsigned)_i;
    begin_trial(FLAW_NONE);
    w->changes[3].text = 1;
    UNTIL(has_step(REPORT_STEP_SAME));
    ck_assert_int_eq(h->parsed.trial.was_unhealthy, _i);
}
END_TEST

TCase *rules_cases(void)
{
    TCase *tcase = tcase_create("rules");

    tcase_add_checked_fixture(tcase, set_up, tear_down);
    tcase_add_test(tcase, going_back_uses_the_newest_live_data);
    tcase_add_test(tcase, it_goes_back_after_a_restart_without_servers);
    tcase_add_loop_test(tcase, live_data_arrive_while_the_newest_fails, 0, 2);
    tcase_add_test(tcase, version_that_fails_its_check_ends_an_unproven_one);
    tcase_add_test(tcase, failed_round_leaves_the_files_alone);
    tcase_add_test(tcase, saved_files_return_if_the_rendering_is_refused);
    tcase_add_test(tcase, saved_files_return_if_a_local_template_has_changed);
    tcase_add_test(tcase, edit_during_the_bake_leaves_a_way_back);
    tcase_add_test(tcase, missing_files_return_without_servers);
    tcase_add_test(tcase, change_that_was_cut_off_is_undone);
    tcase_add_test(tcase, two_failures_refuse_a_version);
    tcase_add_test(tcase, second_attempts_come_at_different_times);
    tcase_add_test(tcase, one_coincidence_does_not_refuse_a_version);
    tcase_add_test(tcase, second_attempt_waits_while_the_machine_is_sick_again);
    tcase_add_test(tcase, second_attempt_is_patient_with_a_slow_start);
    tcase_add_test(tcase, patience_ends_after_a_minute);
    tcase_add_test(tcase, boot_does_not_refuse_a_second_attempt);
    tcase_add_test(tcase, failed_probe_does_not_keep_a_bad_change);
    tcase_add_test(tcase, boot_does_not_keep_a_bad_change);
    tcase_add_test(tcase, fix_for_a_sick_machine_has_ten_seconds);
    tcase_add_test(tcase, newest_is_kept_if_the_proven_version_fails_too);
    tcase_add_test(tcase, newest_is_kept_if_no_reload_works);
    tcase_add_test(tcase, patient_attempt_repeats_a_reload);
    tcase_add_test(tcase, content_that_breaks_the_reload_is_refused);
    tcase_add_loop_test(tcase, files_from_before_are_a_way_back_only_if_they_passed, 0, 2);
    tcase_add_test(tcase, files_from_before_prove_no_version);
    tcase_add_test(tcase, machine_that_cannot_go_back_returns_to_a_version_that_passes);
    tcase_add_test(tcase, single_pull_makes_one_attempt_a_run);
    tcase_add_loop_test(tcase, single_pull_ends_on_a_sick_machine, 0, 2);
    tcase_add_loop_test(tcase, refusal_is_forgotten, 0, 3);
    tcase_add_test(tcase, change_during_a_grace_does_not_prolong_it);
    tcase_add_test(tcase, change_during_a_grace_takes_over_the_failures);
    tcase_add_test(tcase, live_changes_do_not_keep_a_bake_from_failing);
    tcase_add_test(tcase, new_version_does_not_wait_for_a_run);
    tcase_add_test(tcase, three_failures_in_a_row_make_it_unhealthy);
    tcase_add_test(tcase, restart_of_a_sick_machine_reports_no_health);
    tcase_add_test(tcase, no_run_falls_into_the_grace_of_a_live_change);
    tcase_add_test(tcase, it_is_ready_after_the_first_round);
    tcase_add_loop_test(tcase, early_readiness_holds_checks_in_place, 0, 3);
    tcase_add_loop_test(tcase, failed_check_is_not_repeated_in_the_first_minute, 0, 2);
    tcase_add_test(tcase, sick_machine_tries_a_fix);
    tcase_add_loop_test(tcase, trial_gets_no_second_attempt, 0, 2);
    tcase_add_test(tcase, trial_saves_files_that_have_never_passed);
    tcase_add_loop_test(tcase, canary_that_cannot_go_back_is_failed_and_takes_the_fix, 0, 2);
    tcase_add_test(tcase, next_trial_is_not_compared_with_the_last_one);
    tcase_add_loop_test(tcase, revert_keeps_the_files_and_says_whether_they_are_healthy, 0, 2);
    return tcase;
}
