/* When a lock is renewed, and when its command has to end. The clock is given. */
#include "base/clock.h"
#include "client/lease/lock_timing.h"
#include "test.h"

#define TTL_S 12
#define S     (uint64_t) NS_PER_S
#define BEGIN (1000 * S)

static struct lock_timing begun(void)
{
    struct lock_timing t;

    lock_timing_begin(&t, TTL_S, BEGIN);
    return t;
}

/* The one duty at AFTER_S seconds; behind it there must be none. */
static enum lock_duty at(struct lock_timing *t, uint64_t after_s)
{
    enum lock_duty duty = lock_timing_duty(t, BEGIN + after_s * S);

    ck_assert_int_eq(lock_timing_duty(t, BEGIN + after_s * S), LOCK_WAIT);
    return duty;
}

TEST(renews_every_third)
{
    struct lock_timing t = begun();

    ck_assert_int_eq(at(&t, 3), LOCK_WAIT);
    ck_assert_uint_eq(lock_timing_next(&t), BEGIN + 4 * S);
    ck_assert_int_eq(at(&t, 4), LOCK_RENEW);
    lock_timing_renewed(&t, BEGIN + 4 * S);
    ck_assert_int_eq(at(&t, 7), LOCK_WAIT);
    ck_assert_int_eq(at(&t, 8), LOCK_RENEW);
}

TEST(asks_the_next_server_after_a_twelfth)
{
    struct lock_timing t = begun();

    ck_assert_int_eq(at(&t, 4), LOCK_RENEW);
    ck_assert_uint_eq(lock_timing_next(&t), BEGIN + 5 * S);
    ck_assert_int_eq(at(&t, 5), LOCK_RENEW);
    ck_assert_int_eq(at(&t, 6), LOCK_RENEW);
    ck_assert_int_eq(at(&t, 7), LOCK_RENEW);
    lock_timing_renewed(&t, BEGIN + 4 * S); /* the first one after all: counts from its sending */
    ck_assert_uint_eq(lock_timing_next(&t), BEGIN + 8 * S);
}

TEST(asks_at_once_after_a_failure)
{
    struct lock_timing t = begun();

    ck_assert_int_eq(at(&t, 4), LOCK_RENEW);
    lock_timing_failed(&t, BEGIN + 4 * S, true);
    ck_assert_int_eq(at(&t, 4), LOCK_RENEW);
    lock_timing_failed(&t, BEGIN + 4 * S, false);
    ck_assert_int_eq(lock_timing_duty(&t, BEGIN + 4 * S), LOCK_WAIT);
    ck_assert_uint_eq(lock_timing_next(&t), BEGIN + 4 * S + TTL_S * S / 20);
}

TEST(ends_without_renewals)
{
    struct lock_timing t = begun();

    ck_assert_int_eq(at(&t, 4), LOCK_RENEW);
    ck_assert_int_eq(at(&t, 8), LOCK_TERMINATE);
    lock_timing_renewed(&t, BEGIN + 6 * S); /* too late: the command is ending */
    ck_assert_uint_eq(lock_timing_next(&t), BEGIN + 12 * S);
    ck_assert_int_eq(at(&t, 11), LOCK_WAIT);
    ck_assert_int_eq(at(&t, 12), LOCK_KILL);
    ck_assert_uint_eq(lock_timing_next(&t), UINT64_MAX);
}

TEST(ends_when_refused)
{
    struct lock_timing t = begun();

    ck_assert_int_eq(at(&t, 4), LOCK_RENEW);
    lock_timing_refused(&t, BEGIN + 5 * S);
    lock_timing_refused(&t, BEGIN + 6 * S); /* another server says the same */
    ck_assert_uint_eq(lock_timing_next(&t), 0);
    ck_assert_int_eq(at(&t, 5), LOCK_TERMINATE);
    ck_assert_int_eq(at(&t, 6), LOCK_KILL);
}

TEST(kills_at_once_after_a_long_pause)
{
    struct lock_timing t = begun();

    ck_assert_int_eq(at(&t, 13), LOCK_KILL);
    t = begun();
    ck_assert_int_eq(at(&t, 4), LOCK_RENEW);
    lock_timing_refused(&t, BEGIN + 100 * S);
    ck_assert_int_eq(at(&t, 100), LOCK_KILL);
}

/* No renewal that succeeds counts from later than it was sent, in whatever order they end. */
TEST(takes_the_latest_renewal)
{
    struct lock_timing t = begun();

    ck_assert_int_eq(at(&t, 4), LOCK_RENEW);
    ck_assert_int_eq(at(&t, 6), LOCK_RENEW);
    lock_timing_renewed(&t, BEGIN + 6 * S);
    lock_timing_renewed(&t, BEGIN + 4 * S);
    ck_assert_uint_eq(lock_timing_next(&t), BEGIN + 10 * S);
}
