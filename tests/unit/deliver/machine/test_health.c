/* The health of a machine between changes. */
#include "one_machine.h"

TEST_DEFAULTS(.setup = one_machine_setup, .teardown = one_machine_teardown);

TEST(three_failures_in_a_row_make_it_unhealthy)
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

TEST(restart_of_a_sick_machine_reports_no_health, .times = 2)
{
    uint64_t index = w->index;

    h->service.sick_until_ms = MACHINE_NEVER;
    UNTIL(h->parsed.state == REPORT_UNHEALTHY);
    if (_i == 1)
        change_live();
    restart();
    for (int i = 0; i < 100; i++) {
        world_tick(w);
        ck_assert(!is_current() && h->parsed.fails_since == index);
    }
    ck_assert_int_eq(h->parsed.state, REPORT_UNHEALTHY);
}

TEST(outage_that_is_over_excuses_no_bad_change)
{
    h->service.sick_until_ms = MACHINE_NEVER;
    UNTIL(h->machine.health.row.failures > 6);
    h->service.sick_until_ms = 0;
    push(FLAW_HEALTH);
    UNTIL(h->parsed.refused != 0);
    ck_assert_uint_eq(h->parsed.fails_since, w->index);
}

TEST(no_run_falls_into_the_grace_of_a_live_change)
{
    set_grace(20 * S);
    h->service.start_ms = 20 * S;
    for (int i = 0; i < 20; i++) {
        change_live();
        pass(23 * S);
        ck_assert_uint_eq(h->machine.health.row.failures, 0);
    }
}
