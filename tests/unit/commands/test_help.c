/* The layout of help texts. */
#include "base/voice.h"
#include "commands/help.h"
#include "test.h"

TEST(under_the_name_etcdctl_it_has_the_options_of_that_name)
{
    static const struct opt_def defs[] = {
        {.name = "force", .kind = OPT_BOOL, .text = "one"},
        {.name = "sort", .kind = OPT_BOOL},
    };
    const struct ctl_command c = {"go",
                                  "text",
                                  "<key>...",
                                  NULL,
                                  DEFS(defs),
                                  .examples = {"go --force /a"},
                                  .copse_only_option = "force",
                                  .surplus = SURPLUS_KEYS};
    struct buf plain = {0}, etcdctl = {0};

    help_command(&plain, "copse", NULL, &c);
    voice_set(VOICE_ETCD);
    help_command(&etcdctl, "etcdctl", NULL, &c);
    voice_set(VOICE_PLAIN);
    ck_assert_ptr_nonnull(strstr(buf_cstr(&plain), "KEY...\n\nexample:"));
    ck_assert_ptr_nonnull(strstr(buf_cstr(&plain), "\noptions:\n  --force  one\n\n"));
    ck_assert_ptr_nonnull(strstr(buf_cstr(&etcdctl), "usage: etcdctl go [options] KEY\n"));
    ck_assert_ptr_nonnull(strstr(buf_cstr(&etcdctl), "  copse go --force /a\n"));
    ck_assert_ptr_nonnull(strstr(buf_cstr(&etcdctl), "\noptions:\n  --sort  has no use in copse\n\n"));
    buf_fini(&plain);
    buf_fini(&etcdctl);
}

TEST(with_example_and_groups)
{
    static const struct opt_def defs[] = {
        {.name = "report", .kind = OPT_BOOL, .text = "one"},
        {.name = "port", .kind = OPT_BOOL, .text = "two"},
        {.name = "at", .kind = OPT_INT, .text = "of KEY", .fallback = "3"},
    };
    static const struct option_group groups[] = {{"A", "at report"}, {"B", "absent"}, {0}};
    const struct ctl_command c = {
        "go", "text", "<key>", NULL, DEFS(defs), .examples = {"go /a"}, .option_groups = groups};
    struct buf text = {0};

    help_command(&text, "copse", NULL, &c);
    ck_assert_str_eq(
        buf_cstr(&text),
        "copse go - text\n\n"
        "usage: copse go [options] KEY\n\n"
        "example:\n  copse go /a\n\n"
        "options:\n  --port      two\n\n"
        "a:\n  --report    one\n  --at VALUE  of KEY (default 3)\n\n"
        "`copse help options` lists the options for connecting, such as --endpoints.\n");
    buf_fini(&text);
}

static size_t count_words(const char *words)
{
    size_t count = words != NULL;

    for (; words != NULL && *words != '\0'; words++)
        count += *words == ' ';
    return count;
}

/* Every row can run and says what it is for; no option is named twice, and the special ones exist.
 */
static void check_rows(const struct ctl_command *group)
{
    const struct ctl_command *c;
    struct opt_def defs[OPTS_MAX];

    for (size_t i = 0; (c = commands_at(group, i)) != NULL; i++) {
        ck_assert_msg((c->run != NULL) != (c->subs != NULL), "%s", c->name);
        ck_assert_msg(c->text != NULL && c->arguments != NULL, "%s", c->name);
        ck_assert_ptr_eq(commands_find(group, c->name), c);
        for (size_t a = 0; a < c->defs_count; a++) {
            for (size_t b = 0; b < a; b++)
                ck_assert_str_ne(c->defs[a].name, c->defs[b].name);
        }
        ck_assert_uint_eq(commands_own_options(c, true, c->yielding_option, defs),
                          c->defs_count - count_words(c->copse_only_option) -
                              count_words(c->yielding_option));
        if (c->subs != NULL)
            check_rows(c);
    }
}

TEST(table_is_whole)
{
    check_rows(NULL);
}
