/* Which pull may take over the files of a pull with --shared. */
#include "deliver/destination/delivery.h"
#include "rig.h"

#define SOURCE "/web\n" DELIVERY_LAYER "/a\n"

static struct err e;

/* The check copies the files into `killed`, as a pull would leave them if it were killed then. */
static void setup(void)
{
    const struct tree_node one[] = {{.key = SPAN("/web"), .is_dir = true, .count = 2},
                                    {.key = SPAN("/web/a"), .value = SPAN("1"), .count = 1}};
    const struct tree_node two[] = {one[0], {.key = one[1].key, .value = SPAN("2"), .count = 1}};
    const struct delivery_settings settings = {.dest = "done/dest",
                                               .source = SOURCE,
                                               .check = "rm -rf killed; cp -a done killed",
                                               .checks_in_place = true,
                                               .in_place = true,
                                               .is_shared = true};
    struct delivery d = {.settings = &settings};

    enter_home();
    sh("mkdir -p done/dest");
    for (int i = 0; i < 2; i++) {
        const struct delivery_round round = {.content = i == 0 ? one : two};

        ck_assert_int_eq(delivery_put(&d, &round, &e), EXIT_FINE);
        ck_assert_int_eq(delivery_reload(&d, &round, &e), EXIT_FINE);
    }
    delivery_close(&d);
}

TEST_DEFAULTS(.setup = setup, .teardown = leave_home);

static bool opens(const char *dest, const char *source, bool only_reads)
{
    const struct delivery_settings settings = {
        .dest = dest, .source = source, .in_place = true, .is_shared = true};
    struct destination d;
    int rc = (only_reads ? destination_open_to_read : destination_open)(&d, &settings, &e);

    destination_close(&d);
    return rc == 0;
}

TEST(a_pull_that_was_killed_may_gain_a_layer_but_not_lose_one)
{
    sh("grep -q 2 killed/dest/a");
    ck_assert_msg(opens("killed/dest", SOURCE DELIVERY_LAYER "/b\n", false), "%s", e.text);
    sh("grep -q 1 killed/dest/a");
    ck_assert(!opens("killed/dest", "/web\n", false));
    ck_assert_ptr_nonnull(strstr(e.text, "has the files of the layer /a,"));
}

TEST(a_damaged_source_stops_a_pull_until_it_is_removed, .times = 2)
{
    bool only_reads = _i;

    sh("echo damaged >killed/.dest.copse/source");
    ck_assert(!opens("killed/dest", SOURCE, only_reads));
    ck_assert_msg(strstr(e.text, ".dest.copse/source") && strstr(e.text, "; remove it"), "%s",
                  e.text);
    sh("grep -q 2 killed/dest/a && rm killed/.dest.copse/source");
    ck_assert_msg(opens("killed/dest", SOURCE, only_reads), "%s", e.text);
}
