/* Canaries that share the lock of pull --lock. */
#include "scripted_fleet.h"

TEST_DEFAULTS(.setup = scripted_setup, .teardown = scripted_teardown);

#define WAITS      " waits for the lock " LOCK ", which holder holds"
#define STUCK(...) {.name = "holder", .holds = true, .is_unhealthy = true, __VA_ARGS__}
#define ELSEWHERE  .lacks_common = true, .own_input = "/cfg/other", .template = "other"

TEST(one_that_waits_for_its_lock_is_not_silent, .times = 2)
{
    EXPECT(EXIT_FINE, "a" WAITS "\ntrying on a\na passed\n",
           {.name = "a", .has_lock = true, .lock_ms = 5 * CANARY_SILENCE_MS}, {.name = "b"},
           {.name = "holder",
            .holds = true,
            .is_unhealthy = _i == 1,
            .tries_again = _i == 1,
            ELSEWHERE});
}

/* It gets the lock never, or too late for its bake. */
TEST(waiting_for_the_lock_is_no_evidence, .times = 2)
{
    w.settings.wait_ms = 60000;
    EXPECT(EXIT_UNHEALTHY,
           _i == 0 ? "a" WAITS "\na has not passed: it had to wait for its lock\n" REPORT_LOCK_HINT
                     ".\n"
                     "the trial has not passed within the time of --wait"
                   : "a" WAITS "\ntrying on a\na has not passed: it had to wait for its lock\n"
                     "a is not back yet; it goes back by itself\n"
                     "the trial has not passed within the time of --wait",
           {.name = "a", .has_lock = true, .lock_ms = _i == 0 ? NEVER : 55000});
}

TEST(an_unhealthy_holder_is_asked_first, .times = 2)
{
    w.settings.names = (const char *[]){"b"};
    w.settings.names_count = (size_t)_i;
    EXPECT(EXIT_FINE,
           _i == 0 ? "trying on holder\nholder was unhealthy before the change\nholder passed\n"
                   : "trying on holder\nholder was unhealthy before the change\nholder passed\n"
                     "trying on b\nb passed\n",
           {.name = "a", .has_lock = true}, {.name = "b", .has_lock = true}, STUCK());
}

TEST(a_failed_holder_is_asked_first_while_its_verdict_is_open)
{
    EXPECT(EXIT_FINE, "trying on holder\nholder passed\n",
           {.name = "a", .has_lock = true, .lock_ms = NEVER},
           {.name = "holder", .holds = true, .state = REPORT_FAILED, .tries_again = true});
}

/* A canary of --canary-on is asked again afterwards. */
TEST(a_holder_that_fails_during_the_wait_becomes_the_canary, .times = 2)
{
#define REPAIRED                                                                                   \
    "a" WAITS "\na makes way for the holder, which has failed\n"                                   \
    "trying on holder\nholder was unhealthy before the change\nholder passed\n"
    w.settings.names = (const char *[]){"a"};
    w.settings.names_count = (size_t)_i;
    EXPECT(EXIT_FINE, _i == 0 ? REPAIRED : REPAIRED "trying on a\na passed\n",
           {.name = "a", .has_lock = true, .lock_ms = 5000 + BAKE_MS},
           {.name = "holder", .holds = true, .sick_ms = 5000});
}

TEST(a_holder_that_still_fails_is_no_evidence)
{
    EXPECT(EXIT_UNHEALTHY,
           "trying on holder\nholder was unhealthy before the change\nholder failed: " HEALTH
           "\nholder is back at index 57\n"
           "holder had failed before the trial, and fails with the change too. If it keeps its "
           "lock, repair it, or stop its pull",
           {.name = "a", .has_lock = true}, STUCK(.script = FAILS));
}

TEST(any_other_unhealthy_holder_ends_it_at_once, .times = 2)
{
#define BLOCKED                                                                                    \
    "a" WAITS "\na" WAITS                                                                          \
    ". That machine is unhealthy: repair it, or stop its pull to free the lock"
    const struct machine holders[] = {STUCK(ELSEWHERE), STUCK(.script = IS_SAME)};

    EXPECT(EXIT_UNHEALTHY,
           _i == 0 ? BLOCKED : "holder would keep its files, but is unhealthy\n" ALONE("a") BLOCKED,
           {.name = "a", .has_lock = true, .lock_ms = NEVER}, holders[_i]);
    ck_assert_uint_le(w.now_ms, 500);
}

TEST(an_unhealthy_holder_stops_no_trial_that_needs_no_lock, .times = 2)
{
    EXPECT(EXIT_FINE, _i == 0 ? "trying on a\na passed\n" : "a would keep its files\n",
           {.name = "a", .has_lock = _i == 1, .script = _i == 0 ? PASSES : IS_SAME},
           STUCK(ELSEWHERE));
}

TEST(one_that_cannot_get_the_lock_to_go_back_is_not_waited_for)
{
    w.settings.stages[0] = 2;
    EXPECT(EXIT_COMMAND,
           "trying on a\ntrying on b\nb failed: " HEALTH "\na" WAITS "\na" WAITS
           ". That machine is unhealthy, so this one keeps the change until the lock is "
           "free. " REPORT_LOCK_HINT "\n"
           "b is back at index 57\nthe change failed on 1 machine",
           {.name = "a", .has_lock = true, .keeps_lock_busy = true}, {.name = "b", .script = FAILS},
           STUCK(ELSEWHERE));
}

/* Also if only a later wave has such a machine. */
TEST(nothing_starts_inside_the_lock_of_a_canary, .times = 2)
{
    w.changes[0] = "/cfg/hosts";
    w.settings.fence = _i == 0 ? SPAN("/locks/deploy@3\n" LOCK "@5") : SPAN(LOCK "2@5");
    EXPECT(_i == 0 ? EXIT_UNHEALTHY : EXIT_FINE,
           _i == 0 ? "b needs the lock " LOCK
                     ", and this push runs inside it; give copse lock another key"
                   : "trying on a\na passed\ntrying on b\nb passed\n",
           HOST("a"), HOST("b", .has_lock = true));
}
