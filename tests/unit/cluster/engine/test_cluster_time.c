/* cluster_time: it runs on whatever a wall clock does, also over restarts. */
#include "engine_rig.h"

#include "cluster/state/cluster_time.h"

#define S     NS_PER_S
#define HOUR  (3600 * S)
#define BEGIN (INT64_C(1800000000) * S) /* a moment of 2027 */

static const struct time_found nothing;
static const struct time_found until_begin = {.stamp_ns = BEGIN};

static void set_clock(int64_t boot_ns, int64_t wall_ns)
{
    fx_fake.mono = (uint64_t)boot_ns;
    fx_fake.wall = wall_ns;
    fx_fake.boot_id = 1;
    fx_fake.synced = false;
}

/* Both clocks go on. */
static void pass(int64_t ns)
{
    fx_fake.mono += (uint64_t)ns;
    fx_fake.wall += ns;
}

static void start_as_leader(struct cluster_time *t, const struct time_found *found)
{
    *t = (struct cluster_time){.at_ns = 0};
    cluster_time_start(t, &fx_fake_clock, found);
    cluster_time_lead(t, true);
}

TEST(steps_do_not_move_the_time)
{
    static const int64_t steps[] = {2 * HOUR, -2 * HOUR, -BEGIN, BEGIN, 61 * S, -122 * S};
    struct cluster_time t;
    set_clock(5 * S, BEGIN);
    start_as_leader(&t, &nothing);
    for (size_t i = 0; i < CP_COUNT(steps); i++) {
        fx_fake.wall += steps[i];
        int64_t before_ns = cluster_time_now(&t);
        pass(1000 * S);
        ck_assert_int_eq(cluster_time_now(&t), before_ns + 1000 * S);
        ck_assert_int_eq(cluster_time_peek(&t), before_ns + 1000 * S);
    }
}

/* What NTP does all the time is made up for, so slowly that no TTL notices. */
TEST(small_differences_vanish)
{
    struct cluster_time t;
    for (int sign = -1; sign <= 1; sign += 2) {
        set_clock(5 * S, BEGIN);
        start_as_leader(&t, &nothing);
        fx_fake.wall += sign * S;
        pass(1000 * S);
        ck_assert_int_eq(cluster_time_now(&t), BEGIN + 1000 * S + sign * S / 2);
        pass(1001 * S);
        ck_assert_int_eq(cluster_time_wall_lead(&t), 0);
    }
}

TEST(shown_time_follows_the_wall_clock)
{
    struct cluster_time t;
    set_clock(5 * S, BEGIN);
    start_as_leader(&t, &nothing);
    fx_fake.wall += 2 * HOUR;
    ck_assert_int_eq(cluster_time_wall_lead(&t), 2 * HOUR);
    cluster_time_set_wall_offset(&t, 2 * HOUR);
    ck_assert_int_eq(cluster_time_wall_lead(&t), 0);
    ck_assert_int_eq(cluster_time_now(&t), BEGIN);
    fx_fake.wall = 100 * S; /* 1970: not a clock to follow */
    ck_assert_int_eq(cluster_time_wall_lead(&t), 0);
}

/* A wall clock that was never set begins in 1970. v2 takes expirations before 2000 for none. */
TEST(begins_after_the_year_2000)
{
    struct cluster_time t;
    set_clock(5 * S, 5 * S);
    start_as_leader(&t, &nothing);
    ck_assert_int_gt(cluster_time_now(&t), STORE_YEAR_2000_NS);
    fx_fake.wall = BEGIN;
    ck_assert_int_eq(cluster_time_now(&t) + cluster_time_wall_lead(&t), BEGIN);
}

/* How the time goes on at a start. The last run ended at BEGIN, 100 s after a boot. */
static const struct {
    const char *name;
    uint64_t boot_id; /* the last run had 1 */
    int64_t boot_ns, wall_ns, wall_offset_ns;
    bool noted;
    int64_t want_ns;
} starts[] = {
    {"same boot", 1, 130 * S, BEGIN + 30 * S, 0, true, BEGIN + 30 * S},
    {"same boot, clock 2 h slow", 1, 130 * S, BEGIN - 2 * HOUR, 0, true, BEGIN + 30 * S},
    {"same boot, clock 2 h fast", 1, 130 * S, BEGIN + 2 * HOUR, 0, true, BEGIN + 30 * S},
    {"same boot, clock corrected before", 1, 130 * S, BEGIN + 2 * HOUR, 2 * HOUR, true,
     BEGIN + 30 * S},
    {"reboot", 2, 20 * S, BEGIN + 90 * S, 0, true, BEGIN + 90 * S},
    {"reboot, clock corrected before", 2, 20 * S, BEGIN + 2 * HOUR + 90 * S, 2 * HOUR, true,
     BEGIN + 90 * S},
    {"reboot, clock 2 h slow", 2, 20 * S, BEGIN - 2 * HOUR, 0, true, BEGIN},
    {"reboot, clock 2 h fast", 2, 20 * S, BEGIN + 2 * HOUR, 0, true, BEGIN},
    {"reboot in 1970", 2, 20 * S, 20 * S, 0, true, BEGIN},
    {"data of an older program", 2, 20 * S, BEGIN + 2 * HOUR, 0, false, BEGIN + 2 * HOUR},
    {"data of an older program, clock slow", 1, 130 * S, BEGIN - HOUR, 0, false, BEGIN},
};

TEST(goes_on_after_a_restart, .times = CP_COUNT(starts))
{
    struct cluster_time t;
    struct time_found found = {.stamp_ns = BEGIN - 50 * S,
                               .wall_offset_ns = starts[_i].wall_offset_ns};
    if (starts[_i].noted)
        found.note = (struct time_note){1, BEGIN - 100 * S, BEGIN, false};
    else
        found.stamp_ns = BEGIN;
    set_clock(starts[_i].boot_ns, starts[_i].wall_ns);
    fx_fake.boot_id = starts[_i].boot_id;
    start_as_leader(&t, &found);
    ck_assert_msg(cluster_time_now(&t) == starts[_i].want_ns, "%s: %lld s off", starts[_i].name,
                  (long long)((cluster_time_now(&t) - starts[_i].want_ns) / S));
}

/* Before a night without power and after it, the clock was synchronized or not. */
TEST(a_night_counts_when_it_is_certain, .times = 4)
{
    bool confirmed = (_i & 1) != 0, synced = (_i & 2) != 0;
    struct cluster_time t;
    struct time_found found = {.note = {1, BEGIN - 100 * S, BEGIN, confirmed}};
    set_clock(20 * S, BEGIN + 8 * HOUR);
    fx_fake.boot_id = 2;
    fx_fake.synced = synced;
    start_as_leader(&t, &found);
    ck_assert_int_eq(cluster_time_now(&t), confirmed && synced ? BEGIN + 8 * HOUR : BEGIN);
    ck_assert_int_eq(cluster_time_awaits_sync(&t), confirmed && !synced);
    cluster_time_gave_ttl(&t, BEGIN + 1);
    ck_assert(!cluster_time_awaits_sync(&t));
}

TEST(notes_lead_to_the_same_time)
{
    struct cluster_time t;
    set_clock(5 * S, BEGIN);
    start_as_leader(&t, &nothing);
    pass(40 * S);
    (void)cluster_time_now(&t);
    struct time_found found = {.note = cluster_time_note(&t)};
    ck_assert_int_eq(found.note.at_ns, BEGIN + 40 * S);
    pass(500 * S);
    start_as_leader(&t, &found);
    ck_assert_int_eq(cluster_time_now(&t), BEGIN + 540 * S);
}

TEST(time_comes_from_the_leader)
{
    struct cluster_time t = {.at_ns = 0};
    set_clock(5 * S, BEGIN - HOUR);
    cluster_time_start(&t, &fx_fake_clock, &until_begin); /* of an entry that was replaced */
    ck_assert_int_eq(cluster_time_now(&t), BEGIN);
    ck_assert_int_eq(cluster_time_known(&t), 0);
    cluster_time_hear(&t, 0, true); /* who guesses itself says nothing */
    ck_assert_int_eq(cluster_time_known(&t), 0);
    cluster_time_hear(&t, 2001 * S, true);
    ck_assert_int_eq(cluster_time_now(&t), 2001 * S);
    cluster_time_hear(&t, 2000 * S, true); /* back, where it was ahead of the leader */
    ck_assert_int_eq(cluster_time_now(&t), 2000 * S);
    cluster_time_saw(&t, 2000 * S + 1); /* but not behind a stamp */
    cluster_time_hear(&t, 1990 * S, true);
    ck_assert_int_eq(cluster_time_now(&t), 2000 * S + 1);
    cluster_time_hear(&t, 2000 * S, true);
    fx_fake.mono += 3 * (uint64_t)S;
    ck_assert_int_eq(cluster_time_now(&t), 2003 * S);
}

/* It may have been cut off while the leader's time went back. */
TEST(a_follower_can_only_set_a_guess_back)
{
    struct cluster_time t = {.at_ns = 0};
    set_clock(5 * S, BEGIN);
    cluster_time_start(&t, &fx_fake_clock, &nothing);
    cluster_time_hear(&t, BEGIN + 5 * S, false);
    ck_assert_int_eq(cluster_time_now(&t), BEGIN);
    cluster_time_hear(&t, BEGIN - 5 * S, false);
    ck_assert_int_eq(cluster_time_peek(&t), BEGIN - 5 * S);
    cluster_time_hear(&t, BEGIN - 2 * S, false);
    ck_assert_int_eq(cluster_time_now(&t), BEGIN - 5 * S);
    cluster_time_saw(&t, BEGIN - 7 * S);
    cluster_time_hear(&t, BEGIN - 9 * S, false); /* but not before a committed stamp */
    ck_assert_int_eq(cluster_time_now(&t), BEGIN - 7 * S);
    ck_assert_int_eq(cluster_time_known(&t), 0);
    cluster_time_hear(&t, BEGIN + 5 * S, true); /* from now on only a leader counts */
    cluster_time_hear(&t, BEGIN, false);
    ck_assert_int_eq(cluster_time_known(&t), BEGIN + 5 * S);
}

TEST(time_goes_on_when_leaders_change)
{
    struct cluster_time t = {.at_ns = 0};
    set_clock(5 * S, BEGIN);
    cluster_time_start(&t, &fx_fake_clock, &nothing);
    cluster_time_hear(&t, 2003 * S, true);
    cluster_time_lead(&t, true);
    fx_fake.mono += (uint64_t)S;
    ck_assert_int_eq(cluster_time_now(&t), 2004 * S);
    cluster_time_hear(&t, 8000 * S, true);
    cluster_time_logged(&t, 2500 * S); /* of somebody's entry that is not committed */
    ck_assert_int_eq(cluster_time_now(&t), 2004 * S);
    cluster_time_lead(&t, false);
    fx_fake.mono += (uint64_t)S;
    ck_assert_int_eq(cluster_time_now(&t), 2005 * S);
    cluster_time_lead(&t, true); /* no stamp of a log is lower than the one before it */
    ck_assert_int_eq(cluster_time_now(&t), 2500 * S);
    cluster_time_saw(&t, 3000 * S);
    ck_assert_int_eq(cluster_time_peek(&t), 3000 * S);
    cluster_time_saw(&t, 1);
    ck_assert_int_eq(cluster_time_now(&t), 3000 * S);
}

/* The log's last entry may be replaced later. A member that was cut off may be ahead. */
TEST(a_restart_without_a_reboot_keeps_its_own_time)
{
    struct cluster_time t = {.at_ns = 0};
    struct time_found found = {.stamp_ns = BEGIN + HOUR,
                               .note = {1, BEGIN - 100 * S, BEGIN, false}};
    set_clock(130 * S, BEGIN);
    cluster_time_start(&t, &fx_fake_clock, &found);
    ck_assert_int_eq(cluster_time_now(&t), BEGIN + 30 * S);
    cluster_time_hear(&t, BEGIN + 40 * S, false);
    ck_assert_int_eq(cluster_time_now(&t), BEGIN + 30 * S);
    cluster_time_hear(&t, BEGIN + 50 * S, true);
    ck_assert_int_eq(cluster_time_now(&t), BEGIN + 50 * S);
}

TEST(only_a_restart_within_one_boot_tells_its_time)
{
    struct cluster_time t = {.at_ns = 0};
    struct time_found found = {.note = {1, BEGIN - 100 * S, BEGIN, false}};
    set_clock(130 * S, BEGIN + 1200 * S);
    cluster_time_start(&t, &fx_fake_clock, &found);
    ck_assert_int_eq(cluster_time_known(&t), BEGIN + 30 * S);
    fx_fake.boot_id = 2;
    cluster_time_start(&t, &fx_fake_clock, &found);
    ck_assert_int_eq(cluster_time_known(&t), 0);
    cluster_time_hear(&t, BEGIN + 30 * S, false);
    cluster_time_lead(&t, true);
    ck_assert_int_eq(cluster_time_now(&t), BEGIN + 30 * S);
}
