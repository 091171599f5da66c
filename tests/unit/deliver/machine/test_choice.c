/* Which files are in place. */
#include "one_machine.h"

TEST_DEFAULTS(.setup = one_machine_setup, .teardown = one_machine_teardown);

TEST(going_back_uses_the_newest_live_data)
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

TEST(it_goes_back_after_a_restart_without_servers)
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

TEST(live_data_arrive_while_the_newest_fails, .times = 2)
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

TEST(version_that_fails_its_check_ends_an_unproven_one)
{
    push(FLAW_NONE);
    UNTIL(has(2));
    push(FLAW_CHECK);
    TAKES(UNTIL(has(1)), 0, S);
}

TEST(failed_round_leaves_the_files_alone)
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

TEST(saved_files_return_if_the_rendering_is_refused)
{
    push(FLAW_HEALTH);
    UNTIL(has(2));
    w->changes[1].flaw = FLAW_RENDER;
    UNTIL(has(1) && says("went back"));
    ck_assert(says("live data are not in place"));
}

TEST(saved_files_return_if_a_local_template_has_changed)
{
    h->local++;
    host_signal(w, h, false);
    UNTIL(h->parsed.refused != 0);
    w->live = ++w->index;
    pass(100 * S);
    LOADED("1 1! 1 1! 1");
    ck_assert(says("live data are not in place: the saved inputs no longer render"));
    push(FLAW_NONE);
    pass(100 * S);
    LOADED("1 1! 1 1! 1 2! 1 2! 1");
    h->local++;
    host_signal(w, h, false);
    TAKES(UNTIL(is_current()), BAKE_MS, BAKE_MS + S);
}

TEST(hangup_bakes_a_local_template_also_with_new_live_data)
{
    h->local++;
    w->live = ++w->index;
    host_signal(w, h, false);
    UNTIL(h->parsed.refused != 0);
    LOADED("1 1! 1 1! 1");
}

TEST(edit_during_the_bake_leaves_a_way_back)
{
    push(FLAW_NONE);
    UNTIL(has(2));
    h->files.text = EDITED;
    pass(BAKE_MS + S);
    push(FLAW_HEALTH);
    UNTIL(h->parsed.refused != 0);
    LOADED("1 2 3 2 3 2");
}

/* The second change renders to the same files, so the bake goes on under its version. */
TEST(crash_after_a_record_makes_no_edit_the_way_back)
{
    push(FLAW_NONE);
    UNTIL(has(2));
    w->changes[push(FLAW_NONE)].text = 2;
    h->dies_after_record = true;
    UNTIL(!h->is_running);
    h->files.text = EDITED;
    w->down_until_ms = w->now_ms + 4 * BAKE_MS;
    restart();
    pass(2 * BAKE_MS);
    ck_assert_int_eq(h->way_back.files.text, 1);
    UNTIL(is_current());
    ck_assert_int_eq(h->way_back.files.text, 2);
}

TEST(missing_files_return_without_servers)
{
    w->down_until_ms = MACHINE_NEVER;
    h->files = (struct files){0};
    TAKES(UNTIL(h->files.text == 1), 0, 30 * S);
}

TEST(change_that_was_cut_off_is_undone)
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
