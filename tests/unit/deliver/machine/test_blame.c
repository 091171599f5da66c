/* Who is to blame when a bake or a reload fails. */
#include "one_machine.h"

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
    ck_assert(h->parsed.state == REPORT_FAILED && !h->parsed.tries_again);
    ck_assert(h->parsed.refused == 0 && !h->parsed.blames_change);
    UNTIL(is_current());
}
END_TEST

START_TEST(second_attempt_waits_while_the_machine_is_sick_again)
{
    push(FLAW_NONE);
    UNTIL(has(2));
    h->service.blips = 3;
    UNTIL(h->machine.memory.suspect.verdict == VERDICT_AGAIN);
    h->service.sick_until_ms = w->now_ms + 9 * S;
    UNTIL(is_current());
    LOADED("1 2 1 2");
}
END_TEST

START_TEST(second_attempt_is_patient_with_a_slow_start)
{
    start_slowly(20 * S);
    push(FLAW_NONE);
    UNTIL(says("needed 20 s to pass, so try --grace 22"));
    UNTIL(has(2));
    TAKES(UNTIL(is_current()), 20 * S + BAKE_MS, 22 * S + BAKE_MS);
    LOADED("1 2 1 2");
}
END_TEST

/* It is down once for the first attempt and the way back, and once for the second attempt. */
START_TEST(slow_service_takes_no_turns)
{
    start_slowly(36 * S);
    if (_i == 1) { /* as after an upgrade */
        h->memory.start_ms = 0;
        restart();
    }
    h->ledger.down_ms = 0;
    push(FLAW_NONE);
    UNTIL(has(2));
    UNTIL(is_current());
    LOADED("1 2 1 2");
    TAKES(h->ledger.down_ms, 72 * S, 75 * S);
}
END_TEST

START_TEST(slow_fix_passes_although_the_start_time_is_unknown)
{
    h->memory.start_ms = 0;
    restart();
    h->service.needs_text = 2;
    h->service.start_ms = 36 * S;
    push(FLAW_NONE);
    UNTIL(is_current());
    LOADED("1 2 1 2 1 2 1 2");
}
END_TEST

START_TEST(patience_ends_after_a_minute)
{
    start_slowly(100 * S);
    h->service.start_ms = 0;
    begin_trial(FLAW_HEALTH);
    UNTIL(has(2));
    TAKES(UNTIL(has(1)), 60 * S, 63 * S);
}
END_TEST

START_TEST(three_failures_fail_a_bake_in_a_row_or_not)
{
    h->rules.bake_ms = 20 * S;
    restart();
    push(FLAW_NONE);
    UNTIL(has(2));
    for (int i = 0; i < 3; i++) {
        pass(2 * S);
        ck_assert(has(2) && h->machine.judge.row.failures == 0);
        h->service.blips = 1;
        UNTIL(h->service.blips == 0);
    }
    LOADED("1 2 1");
}
END_TEST

START_TEST(new_password_that_comes_early_gets_another_turn)
{
    push(FLAW_HEALTH);
    UNTIL(has(2));
    UNTIL(has(1));
    pass(3 * S);
    w->changes[2].flaw = FLAW_NONE;
    h->service.needs_text = 2;
    TAKES(UNTIL(is_current()), 7 * S + BAKE_MS, 11 * S + BAKE_MS);
    LOADED("1 2 1 2");
}
END_TEST

START_TEST(bad_change_during_an_outage_is_refused_after_it)
{
    h->service.sick_until_ms = w->now_ms + 25 * S;
    push(FLAW_HEALTH);
    UNTIL(h->parsed.refused != 0);
    ck_assert(h->parsed.blames_change);
    LOADED("1 2 1 2 1 2 1");
}
END_TEST

START_TEST(turns_of_the_proven_version_double)
{
    set_grace(4 * S);
    h->service.sick_until_ms = MACHINE_NEVER;

    uint64_t index = (push(FLAW_NONE), w->index), since_s = w->now_ms / S;

    UNTIL(has(2));
    for (uint64_t turn_ms = 10 * S; turn_ms < 2000 * S; turn_ms *= 2) {
        uint64_t wanted_ms = 4 * S + (turn_ms < 600 * S ? turn_ms : 600 * S);

        TAKES(UNTIL(has(1)), 14 * S, 17 * S);
        pass(wanted_ms);
        ck_assert(has(1) && h->parsed.tries_again == (turn_ms == 10 * S));
        TAKES(UNTIL(has(2)), 0, 3 * S);
        pass(S / 2);
        ck_assert(h->parsed.state == REPORT_FAILED && says("take turns") && !h->parsed.tries_again);
        ck_assert(h->parsed.fails_since != 0 && h->parsed.fails_since < index);
        ck_assert_uint_eq(h->parsed.unhealthy.since_s, since_s);
    }
    restart();
    h->service.sick_until_ms = 0;
    UNTIL(is_current());
}
END_TEST

START_TEST(proven_version_that_dies_after_its_start_keeps_its_turn)
{
    push(FLAW_DIES);
    UNTIL(has(2));
    w->changes[1].flaw = FLAW_DIES;
    for (uint64_t turn_ms = 10 * S; turn_ms < 50 * S; turn_ms *= 2) {
        UNTIL(has(1));
        TAKES(UNTIL(has(2)), turn_ms, turn_ms + 3 * S);
    }
}
END_TEST

START_TEST(failures_of_one_version_do_not_count_for_the_next)
{
    set_grace(33 * S);
    push(FLAW_NONE);
    UNTIL(has(2));
    h->service.blips = 3;
    UNTIL(has(1) && says("went back"));
    while (!is_current()) {
        ck_assert(h->parsed.tries_again && h->parsed.unhealthy.reason[0] == '\0');
        world_tick(w);
    }
}
END_TEST

START_TEST(stream_of_changes_does_not_keep_a_bad_version)
{
    set_grace(3 * S);
    h->service.blips = (unsigned)_i;
    for (int i = 0; i < 5; i++) {
        push(FLAW_HEALTH);
        pass(4 * S);
    }
    ck_assert_ptr_nonnull(strstr(buf_cstr(&h->ledger.history), " 1"));
}
END_TEST

START_TEST(pass_ends_the_failures_that_were_taken_over)
{
    push(FLAW_HEALTH);
    UNTIL(h->machine.judge.bake.failures == 2);
    push(FLAW_NONE);
    UNTIL(has(3));
    pass(S / 2);
    h->service.blips = 2;
    UNTIL(is_current());
    LOADED("1 2 3");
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

START_TEST(last_run_of_a_bake_must_pass)
{
    push(FLAW_NONE);
    UNTIL(has(2));
    pass(BAKE_MS - S / 2);
    h->service.blips = 1;
    UNTIL(has(1));
}
END_TEST

START_TEST(patience_ends_with_the_first_pass)
{
    h->service.blips = 1;
    push(FLAW_NONE);
    UNTIL(has(2));
    pass(S / 2);
    h->service.blips = 3;
    TAKES(UNTIL(has(1)), 2 * S, 3 * S);
}
END_TEST

START_TEST(pass_of_the_proven_version_ends_the_doubt_about_it)
{
    h->service.blips = 1;
    push(FLAW_HEALTH);
    UNTIL(has(2));
    UNTIL(has(1));
    pass(2 * S);
    h->service.sick_until_ms = w->now_ms + 30 * S;
    restart();
    UNTIL(h->parsed.refused != 0);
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

START_TEST(versions_take_turns_if_no_reload_works)
{
    h->service.sick_until_ms = h->service.reload_fails_until_ms = w->now_ms + 100 * S;
    push(FLAW_NONE);
    UNTIL(h->files.text == 2);
    TAKES(UNTIL(h->files.text == 1), 10 * S, 11 * S);
    TAKES(UNTIL(h->files.text == 2), 10 * S, 11 * S);
    TAKES(UNTIL(h->files.text == 1), 10 * S, 11 * S);
    TAKES(UNTIL(h->files.text == 2), 20 * S, 21 * S);
    UNTIL(is_current());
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
    LOADED("1 2 1");
    h->service.sick_until_ms = 0;
    restart();
    UNTIL(h->machine.action == ACTION_END);
    ck_assert_int_eq(machine_problem(&h->machine).status, EXIT_FINE);
    LOADED("1 2 1 2");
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

START_TEST(live_change_during_a_grace_does_not_prolong_it)
{
    set_grace(20 * S);
    begin_trial(FLAW_NONE);
    UNTIL(has(2));
    pass(15 * S);
    change_live();
    TAKES(UNTIL(has_step(REPORT_STEP_PASSED)), 5 * S + BAKE_MS, 6 * S + BAKE_MS);
}
END_TEST

START_TEST(trial_gets_a_whole_grace)
{
    set_grace(20 * S);
    h->service.start_ms = 20 * S;
    change_live();
    pass(15 * S);
    begin_trial(FLAW_NONE);
    UNTIL(has_step(REPORT_STEP_PASSED));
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

START_TEST(due_run_goes_before_a_later_live_change)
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

TCase *blame_cases(void)
{
    TCase *tcase = one_machine_cases("blame");

    tcase_add_test(tcase, two_failures_refuse_a_version);
    tcase_add_test(tcase, second_attempts_come_at_different_times);
    tcase_add_test(tcase, one_coincidence_does_not_refuse_a_version);
    tcase_add_test(tcase, second_attempt_waits_while_the_machine_is_sick_again);
    tcase_add_test(tcase, second_attempt_is_patient_with_a_slow_start);
    tcase_add_test(tcase, slow_fix_passes_although_the_start_time_is_unknown);
    tcase_add_test(tcase, patience_ends_after_a_minute);
    tcase_add_test(tcase, boot_does_not_refuse_a_second_attempt);
    tcase_add_test(tcase, last_run_of_a_bake_must_pass);
    tcase_add_test(tcase, patience_ends_with_the_first_pass);
    tcase_add_test(tcase, pass_of_the_proven_version_ends_the_doubt_about_it);
    tcase_add_test(tcase, failed_probe_does_not_keep_a_bad_change);
    tcase_add_test(tcase, boot_does_not_keep_a_bad_change);
    tcase_add_test(tcase, fix_for_a_sick_machine_has_ten_seconds);
    tcase_add_test(tcase, three_failures_fail_a_bake_in_a_row_or_not);
    tcase_add_test(tcase, new_password_that_comes_early_gets_another_turn);
    tcase_add_test(tcase, bad_change_during_an_outage_is_refused_after_it);
    tcase_add_test(tcase, turns_of_the_proven_version_double);
    tcase_add_test(tcase, proven_version_that_dies_after_its_start_keeps_its_turn);
    tcase_add_test(tcase, failures_of_one_version_do_not_count_for_the_next);
    tcase_add_test(tcase, pass_ends_the_failures_that_were_taken_over);
    tcase_add_test(tcase, versions_take_turns_if_no_reload_works);
    tcase_add_loop_test(tcase, slow_service_takes_no_turns, 0, 2);
    tcase_add_loop_test(tcase, stream_of_changes_does_not_keep_a_bad_version, 0, 2);
    tcase_add_test(tcase, patient_attempt_repeats_a_reload);
    tcase_add_test(tcase, content_that_breaks_the_reload_is_refused);
    tcase_add_loop_test(tcase, files_from_before_are_a_way_back_only_if_they_passed, 0, 2);
    tcase_add_test(tcase, files_from_before_prove_no_version);
    tcase_add_test(tcase, machine_that_cannot_go_back_returns_to_a_version_that_passes);
    tcase_add_test(tcase, single_pull_makes_one_attempt_a_run);
    tcase_add_loop_test(tcase, single_pull_ends_on_a_sick_machine, 0, 2);
    tcase_add_loop_test(tcase, refusal_is_forgotten, 0, 3);
    tcase_add_test(tcase, change_during_a_grace_does_not_prolong_it);
    tcase_add_test(tcase, live_change_during_a_grace_does_not_prolong_it);
    tcase_add_test(tcase, trial_gets_a_whole_grace);
    tcase_add_test(tcase, change_during_a_grace_takes_over_the_failures);
    tcase_add_test(tcase, due_run_goes_before_a_later_live_change);
    tcase_add_test(tcase, live_changes_do_not_keep_a_bake_from_failing);
    tcase_add_test(tcase, new_version_does_not_wait_for_a_run);
    return tcase;
}
