/* Machines that are silent, decline, or would keep their files. */
#include "scripted_fleet.h"

TEST_DEFAULTS(.setup = scripted_setup, .teardown = scripted_teardown);

TEST(those_that_have_not_begun_are_replaced, .times = 2)
{
    w.loses_responses = _i == 1;
    EXPECT(EXIT_FINE,
           "a does not answer\nb cannot try the change: " HEALTH "\nc would keep its files\n"
           "trying on d\nd passed\n",
           {.name = "a", .script = IS_SILENT}, {.name = "b", .script = DECLINES},
           {.name = "c", .script = IS_SAME}, {.name = "d"}, {.name = "e"});
}

TEST(one_that_begins_at_the_last_moment_stays, .times = 2)
{
    w.loses_responses = _i == 1;
    EXPECT(EXIT_FINE, "trying on a\na passed\n", {.name = "a", .script = BEGINS_LATE},
           {.name = "b"});
    ck_assert_uint_ge(w.written_ms, CANARY_SILENCE_MS + BAKE_MS);
}

TEST(one_that_restarts_at_the_last_moment_must_pass_again)
{
    w.settings.stages[0] = 2;
    EXPECT(EXIT_FINE, "trying on a\na passed\nb does not answer\na passed\n",
           {.name = "a", .script = RESTARTS}, {.name = "b", .script = IS_SILENT});
}

TEST(it_is_written_if_all_files_would_stay)
{
    EXPECT(EXIT_FINE, "a would keep its files\nb would keep its files\n",
           {.name = "a", .script = IS_SAME}, {.name = "b", .script = IS_SAME});
}

TEST(a_revert_gets_past_machines_that_cannot_be_asked)
{
    EXPECT(EXIT_FINE, "a would keep its files\nb does not answer\n",
           {.name = "a", .script = IS_SAME}, {.name = "b", .script = IS_SILENT},
           {.name = "c", .is_single = true}, {.name = "d", .is_gone = true},
           {.name = "e", .is_unhealthy = true});
}

TEST(same_files_are_no_pass_on_an_unhealthy_machine)
{
    EXPECT(EXIT_UNHEALTHY,
           "a would keep its files, but is unhealthy\n"
           "no machine can try the change: a would keep its files, but is unhealthy",
           {.name = "a", .script = IS_SAME, .has_just_got_sick = true});
}

TEST(same_files_on_an_unhealthy_machine_excuse_no_other)
{
    EXPECT(EXIT_UNHEALTHY,
           "a would keep its files, but is unhealthy\nb does not answer\n"
           "no machine in /status can try the change",
           {.name = "a", .script = IS_SAME, .has_just_got_sick = true},
           {.name = "b", .script = IS_SILENT});
}

TEST(an_unhealthy_directory_that_keeps_its_files_blocks_nothing)
{
    EXPECT(EXIT_FINE,
           "trying on web/a\ndb/a would keep its files, but is unhealthy\nweb/a passed\n"
           "Warning: no machine in /status/db has tried the change: db/a would keep its files, but "
           "is unhealthy\n",
           {.name = "db/a", .script = IS_SAME, .is_unhealthy = true}, {.name = "web/a"});
}

TEST(same_files_are_no_pass_while_a_healthy_machine_is_not_asked)
{
    w.settings = (struct canary_settings){
        .names = (const char *[]){"a"}, .names_count = 1, .wait_ms = WAIT_MS};
    EXPECT(EXIT_UNHEALTHY, "a would keep its files\nno machine can try the change: b was not asked",
           {.name = "a", .script = IS_SAME}, {.name = "b"});
}

TEST(a_directory_of_unable_machines_stops_it)
{
    EXPECT(EXIT_UNHEALTHY,
           "trying on web/a\ndb/a cannot try the change: " HEALTH "\nweb/a is back at index 57\n"
           "no machine in /status/db can try the change",
           {.name = "db/a", .script = DECLINES}, {.name = "web/a"});
}

TEST(one_that_declines_after_trying_is_replaced, .times = 2)
{
    w.loses_responses = _i == 1;
    EXPECT(EXIT_FINE, "trying on a\na cannot try the change: " FULL "\ntrying on b\nb passed\n",
           {.name = "a", .script = DECLINES_LATE}, {.name = "b"}, {.name = "c"});
}
