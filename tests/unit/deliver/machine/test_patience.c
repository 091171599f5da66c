/* How long a version may take to pass: slow starts, patience and grace. */
#include "one_machine.h"

TEST_DEFAULTS(.setup = one_machine_setup, .teardown = one_machine_teardown);

TEST(second_attempt_is_patient_with_a_slow_start)
{
    start_slowly(20 * S);
    push(FLAW_NONE);
    UNTIL(says("needed 20 s to pass, so try --grace 22"));
    UNTIL(has(2));
    TAKES(UNTIL(is_current()), 20 * S + BAKE_MS, 22 * S + BAKE_MS);
    LOADED("1 2 1 2");
}

TEST(outage_is_no_reason_to_advise_a_grace)
{
    start_slowly(2 * S);
    push(FLAW_NONE);
    UNTIL(has(2));
    h->service.sick_until_ms = w->now_ms + 12 * S;
    UNTIL(says("--grace") || is_current());
    ck_assert(is_current());
    LOADED("1 2 1 2");
}

/* It is down once for the first attempt and the way back, and once for the second attempt. */
TEST(slow_service_does_not_alternate, .times = 2)
{
    start_slowly(36 * S);
    if (_i == 1) { /* as after an upgrade */
        h->saved.start_ms = 0;
        restart();
    }
    h->ledger.down_ms = 0;
    push(FLAW_NONE);
    UNTIL(has(2));
    UNTIL(is_current());
    LOADED("1 2 1 2");
    TAKES(h->ledger.down_ms, 72 * S, 75 * S);
}

TEST(slow_fix_passes_although_the_start_time_is_unknown)
{
    h->saved.start_ms = 0;
    restart();
    h->service.needs_text = 2;
    h->service.start_ms = 36 * S;
    push(FLAW_NONE);
    UNTIL(is_current());
    LOADED("1 2 1 2 1 2 1 2");
}

TEST(patience_ends_after_a_minute)
{
    start_slowly(100 * S);
    h->service.start_ms = 0;
    begin_trial(FLAW_HEALTH);
    UNTIL(has(2));
    TAKES(UNTIL(has(1)), 60 * S, 63 * S);
}

TEST(patience_ends_with_the_first_pass)
{
    h->service.blips = 1;
    push(FLAW_NONE);
    UNTIL(has(2));
    pass(S / 2);
    h->service.blips = 3;
    TAKES(UNTIL(has(1)), 2 * S, 3 * S);
}

TEST(fix_for_a_sick_machine_has_ten_seconds)
{
    h->service.needs_text = 2;
    h->service.start_ms = 9 * S;
    push(FLAW_NONE);
    UNTIL(is_current());
    LOADED("1 2");
}

TEST(patient_attempt_repeats_a_reload)
{
    h->service.blips = 1;
    h->service.reload_fails_until_ms = w->now_ms + 5 * S;
    push(FLAW_HEALTH);
    UNTIL(h->files.text == 2);
    TAKES(UNTIL(h->files.text == 1), 12 * S, 14 * S); /* the reload has used part of the time */
    LOADED("1 2 1");
}

TEST(change_during_a_grace_does_not_prolong_it)
{
    set_grace(20 * S);
    push(FLAW_NONE);
    UNTIL(has(2));
    pass(15 * S);
    push(FLAW_NONE);
    TAKES(UNTIL(is_current()), 5 * S + BAKE_MS, 6 * S + BAKE_MS);
}

TEST(live_change_during_a_grace_does_not_prolong_it)
{
    set_grace(20 * S);
    begin_trial(FLAW_NONE);
    UNTIL(has(2));
    pass(15 * S);
    change_live();
    TAKES(UNTIL(has_step(REPORT_STEP_PASSED)), 5 * S + BAKE_MS, 6 * S + BAKE_MS);
}

TEST(trial_gets_a_whole_grace)
{
    set_grace(20 * S);
    h->service.start_ms = 20 * S;
    change_live();
    pass(15 * S);
    begin_trial(FLAW_NONE);
    UNTIL(has_step(REPORT_STEP_PASSED));
}

TEST(change_during_a_grace_takes_over_the_failures)
{
    set_grace(20 * S);
    push(FLAW_HEALTH);
    UNTIL(h->machine.health.bake.failures == 2);
    change_live();
    pass(5 * S);
    push(FLAW_HEALTH);
    UNTIL(has(3));

    unsigned runs = h->ledger.runs;

    UNTIL(has(1));
    ck_assert_uint_eq(h->ledger.runs, runs + 1);
}

TEST(due_run_goes_before_a_later_live_change)
{
    set_grace(4 * S);
    push(FLAW_HEALTH);
    UNTIL(has(2));
    for (int i = 0; i < 10 && has(2); i++) { /* each round ends after the grace, as slow ones do */
        pass(S / 2);
        h->paused_until_ms = w->now_ms + 5 * S;
        pass(5 * S);
        change_live();
        world_tick(w);
    }
    LOADED("1 2 1");
}

TEST(live_changes_do_not_keep_a_bake_from_failing)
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

TEST(new_version_does_not_wait_for_a_run)
{
    h->service.run_ms = 5 * S;
    push(FLAW_HEALTH);
    UNTIL(has(2));
    pass(S);
    push(FLAW_NONE);
    TAKES(UNTIL(has(3)), 0, S);
}
