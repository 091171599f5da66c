/* Small fleets with --lock on bad days. The seed of a case chooses the size and the moments. At
 * each tick, the world counts the machines that serve. */
#include "one_machine.h"

TEST_DEFAULTS(.setup = one_machine_setup, .teardown = one_machine_teardown);

#define SEEDS 12

static unsigned count_hosts(bool (*is_so)(const struct world *, const struct host *))
{
    unsigned count = 0;

    for (unsigned i = 0; i < w->hosts_count; i++)
        count += is_so(w, &w->hosts[i]);
    return count;
}

static bool is_unhealthy(const struct world *world, const struct host *host)
{
    (void)world;
    return host->parsed.state == REPORT_UNHEALTHY;
}

static void settle(void)
{
    UNTIL(count_hosts(world_seems_current) == w->hosts_count && w->now_ms >= w->lock.end_ms);
}

static void start_fleet(int seed, bool has_health)
{
    start_without_files();
    w->seed = w->random = (uint64_t)seed;
    w->hosts_count = 3 + (unsigned)world_below(w, 3);
    h->rules.has_lock = true;
    h->rules.has_health = has_health;
    h->rules.grace_ms = h->service.start_ms = 6 * S + world_below(w, 15) * S;
    for (unsigned i = 1; i < w->hosts_count; i++)
        w->hosts[i] = *h;
    push(FLAW_NONE);
    settle();
    pass(MACHINE_BOOT_MS);
}

/* Returns the machine that restarts next, a moment after its reload. */
static struct host *await_restart(void)
{
    UNTIL(w->lock.holder != NULL && !host_serves(w, w->lock.holder));
    pass(world_below(w, 3 * S));
    return &w->hosts[w->lock.holder - w->hosts];
}

static void lose_database(uint64_t ms)
{
    for (unsigned i = 0; i < w->hosts_count; i++)
        w->hosts[i].service.sick_until_ms = w->now_ms + ms;
}

TEST(next_pull_takes_the_lock_over, .times = SEEDS)
{
    start_fleet(_i, _i % 3 != 0);
    w->must_stay_up = true;
    if (_i % 4 < 2)
        push(FLAW_NONE);
    else
        change_live();

    struct host *holder = await_restart();

    for (int i = 0; i < 2; i++) {
        if (_i % 2 == 0)
            host_signal(w, holder, true);
        else
            host_kill(w, holder);
        holder->dead_until_ms = w->now_ms + world_below(w, 5 * S);
        UNTIL(holder->is_running);
    }
    settle();
}

TEST(broken_holder_that_starts_late_holds_up_nobody, .times = 2)
{
    start_fleet(_i, true);
    push(FLAW_NONE);

    struct host *holder = await_restart();

    holder->service.needs_text = CHANGES_MAX;
    pass(100 * S);
    host_signal(w, holder, true);
    holder->dead_until_ms = w->now_ms + LOCK_TTL_MS + S;
    TAKES(UNTIL(w->lock.holder != holder), LOCK_TTL_MS - S, LOCK_TTL_MS + S);
    UNTIL(count_hosts(world_seems_current) == w->hosts_count - 1);
    ck_assert(holder->lock_request == 0 && holder->saved.lock.number == 0);
}

TEST(short_outage_restarts_no_waiting_machine, .times = SEEDS)
{
    start_fleet(_i, true);
    w->must_stay_up = true;
    push(FLAW_NONE);
    pass(S + world_below(w, 2) * world_below(w, 20 * S));
    lose_database(3500 + world_below(w, 6 * S));
    settle();
}

TEST(long_outage_is_not_taken_for_an_older_failure, .times = 2)
{
    start_fleet(_i, true);
    push(FLAW_NONE);
    (void)await_restart();
    lose_database(200 * S);
    pass(190 * S);
    for (unsigned i = 0; i < w->hosts_count; i++)
        ck_assert_uint_eq(w->hosts[i].parsed.fails_since, w->index);
    settle();
}

/* In half of the cases, the health command of the others hangs. */
TEST(machine_that_serves_takes_a_fix_last, .times = SEEDS)
{
    start_fleet(_i, true);

    uint64_t survivor = world_below(w, w->hosts_count);

    for (unsigned i = 0; i < w->hosts_count; i++) {
        if (i == survivor)
            continue;
        w->hosts[i].service.needs_text = 2;
        w->hosts[i].service.run_ms = _i % 2 == 0 ? 0 : 5 * S;
    }
    UNTIL(count_hosts(is_unhealthy) == w->hosts_count - 1);
    pass(world_below(w, 30 * S));
    w->least_serving = 1;
    push(FLAW_NONE);
    settle();
}

TEST(machine_that_serves_takes_a_quick_undo_last, .times = SEEDS)
{
    start_fleet(_i, true);

    uint64_t survivor = world_below(w, w->hosts_count);

    pass(world_below(w, HEARTBEAT_MS));
    for (unsigned i = 0; i < w->hosts_count; i++)
        w->hosts[i].service.needs_text = i == survivor ? 0 : 2;
    pass(world_below(w, 3 * S));
    w->least_serving = 1;
    push(FLAW_NONE);
    settle();
}

/* In half of the cases, its pull is restarted during that attempt. */
TEST(broken_machine_has_the_lock_for_one_attempt, .times = 4)
{
    start_fleet(_i, true);
    h->service.needs_text = CHANGES_MAX;
    UNTIL(is_unhealthy(w, h));
    w->least_serving = w->hosts_count - 2;
    push(FLAW_NONE);
    UNTIL(has(2));
    if (_i % 2 == 1)
        restart();
    pass(S);
    ck_assert(w->lock.holder == h && h->parsed.lock.use == REPORT_LOCK_IDLE);
    TAKES(UNTIL(w->lock.holder != h) + S, h->rules.grace_ms,
          h->rules.grace_ms + HEALTH_PATIENCE_MS + 4 * S);
    UNTIL(h->lock_request != 0 || count_hosts(world_seems_current) == w->hosts_count - 1);
    ck_assert_uint_eq(h->lock_request, 0);
}
