/* Who is to blame when a bake or a reload fails. */
#include "one_machine.h"

TEST_DEFAULTS(.setup = one_machine_setup, .teardown = one_machine_teardown);

TEST(two_failures_refuse_a_version)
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

TEST(second_attempts_come_at_different_times)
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

TEST(one_coincidence_does_not_refuse_a_version)
{
    push(FLAW_NONE);
    UNTIL(has(2));
    h->service.sick_until_ms = w->now_ms + 200 * S;
    pass(190 * S);
    ck_assert(h->parsed.state == REPORT_FAILED && !h->parsed.tries_again);
    ck_assert(h->parsed.refused == 0 && !h->parsed.blames_change);
    UNTIL(is_current());
}

TEST(second_attempt_waits_while_the_machine_is_sick_again)
{
    push(FLAW_NONE);
    UNTIL(has(2));
    h->service.blips = 3;
    UNTIL(h->machine.saved.suspect.verdict == VERDICT_AGAIN);
    h->service.sick_until_ms = w->now_ms + 9 * S;
    UNTIL(is_current());
    LOADED("1 2 1 2");
}

TEST(three_failures_fail_a_bake_in_a_row_or_not)
{
    h->rules.bake_ms = 20 * S;
    restart();
    push(FLAW_NONE);
    UNTIL(has(2));
    for (int i = 0; i < 3; i++) {
        pass(2 * S);
        ck_assert(has(2) && h->machine.health.row.failures == 0);
        h->service.blips = 1;
        UNTIL(h->service.blips == 0);
    }
    LOADED("1 2 1");
}

TEST(failures_of_one_version_do_not_count_for_the_next)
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

TEST(stream_of_changes_does_not_keep_a_bad_version, .times = 2)
{
    set_grace(3 * S);
    h->service.blips = (unsigned)_i;
    for (int i = 0; i < 5; i++) {
        push(FLAW_HEALTH);
        pass(4 * S);
    }
    ck_assert_ptr_nonnull(strstr(buf_cstr(&h->ledger.history), " 1"));
}

TEST(pass_ends_the_failures_that_were_taken_over)
{
    push(FLAW_HEALTH);
    UNTIL(h->machine.health.bake.failures == 2);
    push(FLAW_NONE);
    UNTIL(has(3));
    pass(S / 2);
    h->service.blips = 2;
    UNTIL(is_current());
    LOADED("1 2 3");
}

TEST(boot_does_not_refuse_a_second_attempt)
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

TEST(last_run_of_a_bake_must_pass)
{
    push(FLAW_NONE);
    UNTIL(has(2));
    pass(BAKE_MS - S / 2);
    h->service.blips = 1;
    UNTIL(has(1));
}

TEST(pass_of_the_proven_version_ends_the_doubt_about_it)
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

TEST(failed_probe_does_not_keep_a_bad_change)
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

TEST(boot_does_not_keep_a_bad_change)
{
    h->service.start_ms = 6 * S;
    host_reboot(w, h, S);
    push(FLAW_HEALTH);
    UNTIL(h->parsed.refused != 0);
    LOADED("1 2 1 2 1");
}

TEST(content_that_breaks_the_reload_is_refused)
{
    unsigned reloads = h->ledger.reloads;

    push(FLAW_RELOAD);
    pass(LIMIT_MS);
    ck_assert(h->parsed.refused != 0 && h->files.text == 1);
    ck_assert_uint_eq(h->ledger.reloads, reloads + 4);
}

TEST(files_from_before_are_a_way_back_only_if_they_passed, .times = 2)
{
    start_without_files();
    h->service.needs_text = EDITED;
    h->service.loaded = h->files = (struct files){.text = EDITED};
    h->service.blips = (unsigned)_i;
    push(FLAW_HEALTH);
    pass(100 * S);
    LOADED(_i == 0 ? "1 -1 1 -1" : "1");
}

TEST(files_from_before_prove_no_version)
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

TEST(single_pull_makes_one_attempt_a_run)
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

TEST(single_pull_ends_on_a_sick_machine, .times = 2)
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

TEST(refusal_is_forgotten, .times = 3)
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
