/* Stages and waves, and the limit of machines. */
#include "scripted_fleet.h"

TEST_DEFAULTS(.setup = scripted_setup, .teardown = scripted_teardown);

TEST(stages_count_in_all)
{
    w.settings.stages[w.settings.stages_count++] = 3;
    EXPECT(EXIT_FINE, "trying on a\na passed\ntrying on b\ntrying on c\nb passed\nc passed\n",
           {.name = "a"}, {.name = "b"}, {.name = "c"}, {.name = "d"});
}

TEST(readers_of_other_inputs_follow)
{
    w.changes[1] = "/cfg/hosts";
    w.changes[2] = "/cfg/certs/c/key";
    EXPECT(EXIT_FINE, "trying on a\na passed\ntrying on b\nb passed\ntrying on c\nc passed\n",
           {.name = "a", .own_input = "/cfg/hosts/a"}, {.name = "b", .own_input = "/cfg/hosts/b"},
           {.name = "c", .own_input = "/cfg/certs"}, {.name = "d", .own_input = "/cfg/certs"},
           {.name = "e", .own_input = "/cfg/hosts/a"}, {.name = "f", .own_input = "/cfg/certs/f"});
}

/* Together the waves take longer than --wait. */
TEST(host_files_go_in_waves_that_double)
{
    w.changes[0] = "/cfg/hosts";
    w.settings.wait_ms = BAKE_MS + 1000;
    EXPECT(EXIT_FINE,
           "trying on a\na passed\ntrying on b\nb passed\n"
           "trying on c\nd would keep its files\ntrying on e\nc passed\ne passed\n"
           "trying on f\ntrying on g\ntrying on h\ntrying on i\n"
           "f passed\ng passed\nh passed\ni passed\ntrying on j\nj passed\n",
           HOST("a"), HOST("b"), HOST("c"), HOST("d", .script = IS_SAME), HOST("e"), HOST("f"),
           HOST("g"), HOST("h"), HOST("i"), HOST("j"));
}

TEST(a_wave_has_the_size_of_its_stage_and_its_own_template)
{
    w.changes[0] = "/cfg/hosts";
    w.settings.stages[0] = 2;
    EXPECT(EXIT_FINE,
           "trying on x/a\ntrying on x/b\ntrying on y/a\ntrying on y/b\n"
           "x/a passed\nx/b passed\ny/a passed\ny/b passed\n"
           "trying on x/c\ntrying on x/d\ntrying on y/c\nx/c passed\ny/c passed\nx/d passed\n"
           "trying on x/e\nx/e passed\n",
           HOST("x/a"), HOST("x/b"), HOST("x/c"), HOST("x/d", .slow_ms = 3000), HOST("x/e"),
           HOST("y/a"), HOST("y/b"), HOST("y/c"));
}

TEST(named_machines_begin_together)
{
    w.settings.names = (const char *[]){"b", "c"};
    w.settings.names_count = 2;
    EXPECT(EXIT_FINE, "trying on b\ntrying on c\nb passed\nc passed\n", {.name = "a"},
           {.name = "b"}, {.name = "c"});
}

TEST(total_timeout_limits_all_waves)
{
    w.changes[0] = "/cfg/hosts";
    w.settings.limit_ms = BAKE_MS + 5000;
    EXPECT(EXIT_COMMAND,
           "trying on a\na passed\ntrying on b\nb has not passed\n"
           "a is not back yet; it goes back by itself\nb is not back yet; it goes back by itself\n"
           "the trial has not passed within the time of --total-timeout",
           HOST("a"), HOST("b"));
}

/* d was asked only for its input, so the second stage wants another reader of that. */
TEST(each_stage_takes_more_readers_of_an_input)
{
    w.changes[1] = "/cfg/certs";
    w.settings.stages[w.settings.stages_count++] = 2;
    EXPECT(EXIT_FINE, "trying on a\na passed\ntrying on d\nd passed\ntrying on e\ne passed\n",
           {.name = "a"}, {.name = "b"}, {.name = "d", .own_input = "/cfg/certs"},
           {.name = "e", .own_input = "/cfg/certs"}, {.name = "f", .own_input = "/cfg/certs"});
}

/* Each has a directory of its own. */
TEST(the_limit_of_machines_holds, .times = 2)
{
    size_t count = LIMIT_TRIAL_MACHINES + (size_t)_i;
    struct machine *machines = mem_zalloc(count * sizeof(*machines));
    char(*names)[24] = mem_alloc(count * sizeof(*names));

    for (size_t i = 0; i < count; i++) {
        snprintf(names[i], sizeof(names[i]), "%zu/m", i);
        machines[i] = (struct machine){.name = names[i], .script = i < 200 ? IS_SAME : PASSES};
    }
    ck_assert_int_eq(push(machines, count), _i == 0 ? EXIT_FINE : EXIT_UNHEALTHY);
    ck_assert(_i == 0 ||
              (!machines[0].is_chosen && strstr(buf_cstr(&w.text), "needs 1001") != NULL));
    mem_free(machines);
    mem_free(names);
}

/* As with reports that are named /status/{host}/app. */
TEST(directories_of_one_template_go_in_waves, .times = 2)
{
    const char *template = _i == 0 ? "" : "/cfg/t";

    EXPECT(EXIT_COMMAND,
           "trying on a/app\na/app passed\ntrying on b/app\nb/app passed\n"
           "trying on c/app\ntrying on d/app\nd/app failed: " HEALTH "\n"
           "a/app is back at index 57\nb/app is back at index 57\nc/app is back at index 57\n"
           "d/app is back at index 57\nthe change failed on 1 machine",
           {.name = "a/app", .template = template}, {.name = "b/app", .template = template},
           {.name = "c/app", .template = template},
           {.name = "d/app", .template = template, .script = FAILS},
           {.name = "e/app", .template = template});
}

TEST(too_many_host_files_are_refused_before_the_first_wave, .times = 2)
{
    size_t count = LIMIT_TRIAL_MACHINES + 1;
    struct machine *machines = mem_zalloc(count * sizeof(*machines));
    char(*inputs)[24] = mem_alloc(count * sizeof(*inputs));

    for (size_t i = 0; i < count; i++) {
        snprintf(inputs[i], sizeof(inputs[i]), "/cfg/hosts/h%zu", i);
        machines[i] = (struct machine){.name = strrchr(inputs[i], '/') + 1, .own_input = inputs[i]};
    }
    w.changes[0] = "/cfg/hosts";
    if (_i == 1) /* the advice */
        w.settings = (struct canary_settings){
            .names = &machines[7].name, .names_count = 1, .wait_ms = WAIT_MS};
    ck_assert_int_eq(push(machines, count), _i == 0 ? EXIT_UNHEALTHY : EXIT_FINE);
    ck_assert_ptr_nonnull(strstr(buf_cstr(&w.text), _i == 0 ? "needs 1001 machines" : "980 more"));
    ck_assert(_i == 1 || w.renewed_ms == 0);
    mem_free(machines);
    mem_free(inputs);
}
