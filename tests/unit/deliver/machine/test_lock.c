/* A machine with --lock. */
#include "one_machine.h"

TEST_DEFAULTS(.setup = one_machine_setup, .teardown = one_machine_teardown);

static void use_lock(void)
{
    h->rules.has_lock = true;
    restart();
    pass(MACHINE_BOOT_MS);
}

/* Another client takes the lock, or gives it back. */
static void set_taken(bool is_taken)
{
    w->lock.holder = NULL;
    w->lock.end_ms = is_taken ? MACHINE_NEVER : 0;
}

static bool holds(void)
{
    return w->lock.holder == h && w->now_ms < w->lock.end_ms;
}

static bool waits(void)
{
    return h->parsed.lock.use == REPORT_LOCK_WAITING;
}

TEST(waiter_is_behind_and_delivers_what_is_newest)
{
    use_lock();
    set_taken(true);
    push(FLAW_NONE);
    UNTIL(waits());
    push(FLAW_NONE);
    pass(LIMIT_MS);
    ck_assert(h->parsed.state == REPORT_BEHIND && h->parsed.read == w->index);
    set_taken(false);
    UNTIL(holds());
    TAKES(UNTIL(!holds()), BAKE_MS, BAKE_MS + S);
    UNTIL(is_current());
    LOADED("1 3");
}

TEST(files_that_stay_need_no_lock)
{
    h->rules.checks_in_place = false;
    use_lock();
    set_taken(true);
    push(FLAW_CHECK);
    UNTIL(h->parsed.state == REPORT_FAILED);
    ck_assert(h->parsed.blames_change && h->machine.restart_lock.request == 0);
    push(FLAW_NONE);
    UNTIL(h->parsed.state == REPORT_BEHIND);
    world_write(w, 1);
    UNTIL(is_current());
    ck_assert(!waits() && h->lock_request == 0);
}

TEST(check_in_place_is_repeated_under_the_lock)
{
    use_lock();
    push(FLAW_CHECK);
    UNTIL(h->parsed.state == REPORT_FAILED);
    ck_assert(!holds());
    w->changes[2].flaw = FLAW_NONE;
    UNTIL(is_current());
}

TEST(holder_keeps_the_lock_until_the_refusal_and_a_pass)
{
    start_slowly(8 * S);
    use_lock();
    push(FLAW_HEALTH);
    UNTIL(holds());
    UNTIL(!holds());
    LOADED("1 2 1 2 1");
    ck_assert(host_is_healthy(w, h));
}

TEST(holder_that_stays_down_keeps_the_lock_and_takes_the_fix, .times = 2)
{
    h->rules.has_health = _i == 0;
    use_lock();
    push(_i == 0 ? FLAW_HEALTH : FLAW_RELOAD);
    UNTIL(h->files.text == 2);
    h->service.needs_text = 3;
    for (int i = 0; i < 200; i++) {
        pass(S);
        ck_assert(holds());
    }
    push(FLAW_NONE);
    TAKES(UNTIL(has(3)), 0, S);
    UNTIL(!holds());
}

TEST(holder_whose_reload_fails_keeps_the_lock_over_a_restart)
{
    h->rules.has_health = false;
    use_lock();
    push(FLAW_RELOAD);
    UNTIL(h->parsed.state == REPORT_FAILED);

    uint64_t number = w->lock.number;

    restart();
    pass(100 * S);
    ck_assert(holds() && w->lock.number == number);
}

TEST(live_data_need_one_pass_or_the_grace, .times = 2)
{
    start_slowly(8 * S);
    h->rules.has_health = _i == 0;
    h->rules.grace_ms = _i == 0 ? 0 : 8 * S;
    use_lock();
    change_live();
    UNTIL(holds());
    TAKES(UNTIL(!holds()), 8 * S - TICK_MS, 9 * S);
}

/* The changes are live data, or versions. */
TEST(stream_of_changes_does_not_keep_the_lock, .times = 2)
{
    h->service.start_ms = _i == 0 ? 8 * S : 0;
    h->rules.grace_ms = h->service.start_ms;
    use_lock();
    push(FLAW_NONE);
    UNTIL(has(2));

    uint64_t request = h->lock_request;

    for (int i = 0; i < 15 && h->lock_request == request; i++) {
        if (_i == 0)
            change_live();
        else
            push(FLAW_NONE);
        pass(S);
    }
    ck_assert(h->lock_request != request && h->way_back.version > 1);
}

TEST(holder_does_not_leave_the_files_of_a_trial_behind)
{
    use_lock();
    for (int text = 2; text <= RESTART_LOCK_RELOADS_MAX; text++) {
        push(FLAW_NONE);
        UNTIL(has(text));
    }
    begin_trial(FLAW_NONE);
    UNTIL(has(w->trial.change));

    uint64_t request = h->lock_request;
    int next = push(FLAW_NONE);

    UNTIL(has(next));
    ck_assert_uint_eq(h->lock_request, request);
}

TEST(machine_that_serves_nobody_does_without, .times = 3)
{
    use_lock();
    set_taken(_i > 0);
    if (_i == 2) {
        push(FLAW_NONE);
        UNTIL(waits());
    }
    h->service.sick_until_ms = MACHINE_NEVER;
    if (_i < 2)
        push(FLAW_NONE);

    uint64_t least_ms = _i == 2 ? RESTART_LOCK_OUTAGE_MS : 2 * S;

    TAKES(UNTIL(has(2)), least_ms, least_ms + 2 * S);
    ck_assert(holds() == (_i == 0));
    if (_i == 0) /* the lock was free, so it has it for one attempt */
        TAKES(UNTIL(!holds()), HEALTH_PATIENCE_MS, HEALTH_PATIENCE_MS + 4 * S);
    for (int i = 0; i < 1000; i++) {
        world_tick(w);
        ck_assert(h->lock_request == 0);
    }
}

TEST(machine_that_is_down_does_not_wait_for_silent_servers)
{
    use_lock();
    h->service.needs_text = 2;
    push(FLAW_NONE);
    UNTIL(h->machine.restart_lock.state == RESTART_LOCK_TESTING);
    w->down_until_ms = MACHINE_NEVER;
    TAKES(UNTIL(has(2)), 2 * S, 4 * S);
}

TEST(waiter_that_goes_down_uses_the_lock_that_it_gets)
{
    use_lock();
    set_taken(true);
    push(FLAW_NONE);
    UNTIL(waits());
    h->service.needs_text = 2;
    pass(2 * S);
    set_taken(false);
    UNTIL(has(2));
    pass(S);
    ck_assert(holds());
}

/* The run before the change fails, and perhaps the next two. */
TEST(flaky_probe_does_not_shorten_the_hold, .times = 3)
{
    use_lock();
    h->service.blips = (unsigned)_i + 1;
    push(FLAW_HEALTH);
    UNTIL(has(2));
    h->service.needs_text = 3;
    for (int i = 0; i < 200; i++) {
        pass(S);
        ck_assert(holds());
    }
    ck_assert(h->parsed.lock.use == REPORT_LOCK_HELD);
}

TEST(old_failures_and_a_start_are_no_reason_to_do_without)
{
    use_lock();
    set_taken(true);
    h->service.sick_until_ms = MACHINE_NEVER;
    UNTIL(h->machine.health.row.failures > 6);
    h->service.sick_until_ms = 0;
    h->service.blips = 2;
    push(FLAW_NONE);
    pass(100 * S);
    restart();
    pass(100 * S);
    LOADED("1");
}

TEST(service_that_starts_is_not_taken_to_be_down)
{
    start_slowly(8 * S);
    use_lock();
    change_live();
    UNTIL(!host_is_healthy(w, h));

    unsigned reloads = h->ledger.reloads;

    for (int i = 0; i < 7; i++) {
        change_live();
        pass(S);
    }
    ck_assert_uint_eq(h->ledger.reloads, reloads);
}

TEST(first_files_need_no_lock)
{
    start_without_files();
    h->rules.has_lock = true;
    h->rules.has_health = false;
    set_taken(true);
    push(FLAW_NONE);
    UNTIL(is_current());
    h->files = (struct files){0};
    UNTIL(waits());
}

TEST(waiter_is_ready_for_systemd)
{
    h->rules.has_health = false;
    use_lock();
    set_taken(true);
    host_reboot(w, h, 0);
    push(FLAW_NONE);
    TAKES(UNTIL(!h->is_booting), 0, MACHINE_READY_WAIT_MS + S);
    LOADED("1");
}

TEST(holder_that_loses_the_lock_goes_back_and_then_waits)
{
    use_lock();
    push(FLAW_NONE);
    UNTIL(has(2));
    set_taken(true);
    pass(BAKE_MS - S / 2);
    h->service.blips = 1;
    pass(100 * S);
    LOADED("1 2 1");
    ck_assert(waits());
    set_taken(false);
    UNTIL(is_current());
}

/* The trial ends; pull is stopped; the servers are lost; or the last two while it waits. */
TEST(canary_needs_the_lock_to_go_back_unless_it_gives_up, .times = 5)
{
    use_lock();
    set_taken(true);
    begin_trial(FLAW_NONE);
    UNTIL(waits());
    ck_assert(h->parsed.trial.id == 0);
    set_taken(false);
    UNTIL(has_step(REPORT_STEP_PASSED));
    ck_assert(!holds());
    set_taken(true);
    if (_i == 0 || _i > 2) {
        w->trial.end_ms = 0;
        pass(100 * S);
        ck_assert(has(2) && waits());
    }
    if (_i == 0)
        set_taken(false);
    else if (_i % 2 == 1)
        host_signal(w, h, true);
    else
        w->down_until_ms = MACHINE_NEVER;
    TAKES(UNTIL(has(1)), 0, MACHINE_TRIAL_CONTACT_MS + S);
}

TEST(canary_that_cannot_go_back_stays_failed)
{
    use_lock();
    push(FLAW_HEALTH);
    UNTIL(h->parsed.refused != 0);
    begin_trial(FLAW_NONE);
    UNTIL(has_step(REPORT_STEP_PASSED));
    w->changes[1].flaw = FLAW_CHECK;
    w->trial.end_ms = 0;
    UNTIL(says("cannot go back"));
    for (int i = 0; i < 1000; i++) {
        world_tick(w);
        ck_assert(says("cannot go back"));
    }
}

TEST(without_the_right_it_fails_and_declines)
{
    use_lock();
    h->may_not_lock = true;
    begin_trial(FLAW_NONE);
    UNTIL(has_step(REPORT_STEP_UNHEALTHY));
    w->trial.end_ms = 0;
    push(FLAW_NONE);
    UNTIL(h->parsed.state == REPORT_FAILED);
    for (int i = 0; i < 1000; i++) {
        world_tick(w);
        ck_assert(h->parsed.state == REPORT_FAILED && !h->parsed.blames_change);
    }
    h->may_not_lock = false;
    UNTIL(is_current());
    LOADED("1 3");
}

TEST(single_pull_waits_for_its_time)
{
    h->rules.watches = false;
    h->rules.has_lock = true;
    h->rules.lock_wait_ms = 60 * S;
    set_taken(true);
    push(FLAW_NONE);
    restart();
    TAKES(UNTIL(h->machine.action == ACTION_END), 60 * S - TICK_MS, 61 * S);
    ck_assert_int_eq(machine_problem(&h->machine).status, EXIT_LOCK_BUSY);
    set_taken(false);
    restart();
    UNTIL(has(2));
    h->service.sick_until_ms = MACHINE_NEVER;
    UNTIL(h->machine.action == ACTION_END);
    ck_assert(!holds());
}
