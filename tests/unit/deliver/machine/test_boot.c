/* When a machine is ready, and which checks wait at boot. */
#include "one_machine.h"

TEST_DEFAULTS(.setup = one_machine_setup, .teardown = one_machine_teardown);

TEST(it_is_ready_after_the_first_round)
{
    host_reboot(w, h, 0);
    h->service.run_ms = 2 * S;
    push(FLAW_CHECK);

    unsigned checks = h->ledger.checks;

    UNTIL(!h->is_booting);
    ck_assert_uint_eq(h->ledger.checks, checks + 1);
    TAKES(UNTIL(h->ledger.checks > checks + 1), 57 * S, 63 * S);
}

TEST(early_readiness_holds_checks_in_place, .times = 4)
{
    h->rules.checks_in_place = _i != 2;
    if (_i == 1)
        h->busy_until_ms = MACHINE_NEVER;
    else
        w->down_until_ms = w->now_ms + 8 * S;
    host_reboot(w, h, 0);
    push(FLAW_NONE);
    TAKES(UNTIL(!h->is_booting), _i == 1 ? 0 : 5 * S, 6 * S);
    if (_i == 3)
        host_signal(w, h, false);
    if (_i < 2)
        TAKES(UNTIL(has(2)), 29 * S, 31 * S);
    else
        TAKES(UNTIL(has(2)), 2 * S, 4 * S);
}

TEST(failed_check_is_not_repeated_in_the_first_minute, .times = 2)
{
    h->rules.reports = h->rules.has_health = _i == 0;
    restart();
    push(FLAW_CHECK);
    UNTIL(h->parsed.state == REPORT_FAILED);
    host_reboot(w, h, 0);
    w->changes[2].flaw = FLAW_NONE;
    TAKES(UNTIL(!h->is_booting), 0, S);
    change_live();
    pass(10 * S);
    ck_assert((h->service.loaded.live == w->live || !h->rules.has_health) && says("it failed"));
    ck_assert(machine_waits_for_boot(&h->machine, w->now_ms));
    if (_i == 1)
        host_signal(w, h, false);
    TAKES(UNTIL(has(2)), _i == 1 ? 0 : 49 * S, _i == 1 ? S : 51 * S);
}
