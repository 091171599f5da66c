/* A machine as a canary. */
#include "one_machine.h"

TEST_DEFAULTS(.setup = one_machine_setup, .teardown = one_machine_teardown);

TEST(sick_machine_tries_a_fix)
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

TEST(trial_that_is_written_early_finishes_its_bake)
{
    begin_trial(FLAW_NONE);
    UNTIL(has(2));
    world_write(w, 2);
    TAKES(UNTIL(is_current()), BAKE_MS - S, BAKE_MS + S);
    LOADED("1 2");
}

TEST(trial_of_live_data_that_is_not_written_is_undone)
{
    w->trial_live = w->live + 1;
    begin_trial(FLAW_NONE);
    w->trial.change = 1;
    UNTIL(has_step(REPORT_STEP_PASSED));
    w->trial.end_ms = 0;
    UNTIL(has_step(REPORT_STEP_BACK));
    ck_assert(h->service.loaded.live == w->live && h->way_back.files.live == w->live);
}

TEST(trial_gets_no_second_attempt, .times = 2)
{
    begin_trial(_i == 0 ? FLAW_HEALTH : FLAW_RELOAD);
    UNTIL(has_step(REPORT_STEP_BACK));
    ck_assert(is_current() && h->parsed.trial.error[0] != '\0' && !h->parsed.trial.was_unhealthy);
    pass(100 * S);
    LOADED(_i == 0 ? "1 2 1" : "1");
}

TEST(trial_saves_files_that_have_never_passed)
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
    ck_assert(!h->way_back.exists);
    LOADED("1 2 1 3"); /* they are no way back for a plain change */
}

TEST(canary_that_cannot_go_back_is_failed_and_takes_the_fix, .times = 2)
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

TEST(next_trial_is_not_compared_with_the_last_one)
{
    begin_trial(FLAW_HEALTH);
    UNTIL(has(2));
    w->trial.id = ++w->index;
    UNTIL(has_step(REPORT_STEP_BACK));
    LOADED("1 2 1 2 1");
}

TEST(revert_keeps_the_files_and_says_whether_they_are_healthy, .times = 2)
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

TEST(trial_is_patient_for_the_start_time)
{
    start_slowly(8 * S);
    begin_trial(FLAW_NONE);
    while (!has_step(REPORT_STEP_PASSED)) {
        ck_assert(h->parsed.unhealthy.reason[0] == '\0' && !has_step(REPORT_STEP_FAILED));
        world_tick(w);
    }
}

TEST(trial_that_never_passes_names_the_grace, .times = 2)
{
    begin_trial(_i == 0 ? FLAW_HEALTH : FLAW_DIES);
    UNTIL(has_step(REPORT_STEP_BACK));
    ck_assert_int_eq(strstr(h->parsed.trial.hint, "--grace") != NULL, _i == 0);
}

TEST(after_its_pass_a_canary_fails_only_by_three_failures_in_a_row)
{
    begin_trial(FLAW_NONE);
    UNTIL(has_step(REPORT_STEP_PASSED));
    for (int i = 0; i < 5; i++) {
        h->service.blips = 2;
        pass(4 * S);
    }
    LOADED("1 2");
    h->service.blips = 3;
    TAKES(UNTIL(has(1)), 2 * S, 3 * S);
}

TEST(machine_that_cannot_write_declines)
{
    h->full_until_ms = MACHINE_NEVER;
    begin_trial(FLAW_NONE);
    UNTIL(has_step(REPORT_STEP_TRYING));
    UNTIL(has_step(REPORT_STEP_UNHEALTHY));
    w->trial.end_ms = 0;
    push(FLAW_NONE);
    UNTIL(h->parsed.state == REPORT_FAILED);
    ck_assert(!h->parsed.blames_change);
    LOADED("1");
}
