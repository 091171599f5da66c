/* While neither the newest nor the proven version passes, they alternate in shifts. */
#include "one_machine.h"

TEST_DEFAULTS(.setup = one_machine_setup, .teardown = one_machine_teardown);

TEST(new_password_that_comes_early_gets_another_shift)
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

TEST(bad_change_during_an_outage_is_refused_after_it)
{
    h->service.sick_until_ms = w->now_ms + 25 * S;
    push(FLAW_HEALTH);
    UNTIL(h->parsed.refused != 0);
    ck_assert(h->parsed.blames_change);
    LOADED("1 2 1 2 1 2 1");
}

TEST(shifts_of_the_proven_version_double)
{
    set_grace(4 * S);
    h->service.sick_until_ms = MACHINE_NEVER;

    uint64_t index = (push(FLAW_NONE), w->index), since_s = w->now_ms / S;

    UNTIL(has(2));
    for (uint64_t shift_ms = 10 * S; shift_ms < 2000 * S; shift_ms *= 2) {
        uint64_t wanted_ms = 4 * S + (shift_ms < 600 * S ? shift_ms : 600 * S);

        TAKES(UNTIL(has(1)), 14 * S, 17 * S);
        pass(wanted_ms);
        ck_assert(has(1) && h->parsed.tries_again == (shift_ms == 10 * S));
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

TEST(proven_version_that_dies_after_its_start_keeps_its_shift)
{
    push(FLAW_DIES);
    UNTIL(has(2));
    w->changes[1].flaw = FLAW_DIES;
    for (uint64_t shift_ms = 10 * S; shift_ms < 50 * S; shift_ms *= 2) {
        UNTIL(has(1));
        TAKES(UNTIL(has(2)), shift_ms, shift_ms + 3 * S);
    }
}

TEST(versions_alternate_if_no_reload_works)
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

TEST(machine_that_cannot_go_back_returns_to_a_version_that_passes)
{
    push(FLAW_NONE);
    UNTIL(has(2));
    h->service.blips = 3;
    w->changes[1].flaw = FLAW_CHECK;
    UNTIL(says("cannot go back"));
    UNTIL(is_current());
    LOADED("1 2");
}
