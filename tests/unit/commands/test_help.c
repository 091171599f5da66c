/* The layout of help texts. */
#include "commands/etcdctl_layout.h"
#include "commands/help.h"
#include "test.h"

static const struct ctl_command *find(const char *name)
{
    const struct ctl_command *c = commands_find(NULL, name);

    ck_assert_ptr_nonnull(c);
    return c;
}

TEST(of_command_with_options)
{
    struct buf text = {0};

    etcdctl_layout_command(&text, NULL, find("ls"));
    ck_assert_str_eq(
        buf_cstr(&text),
        "NAME:\n   etcdctl ls - retrieve a directory\n\n"
        "USAGE:\n   etcdctl ls [command options] [key]\n\n"
        "OPTIONS:\n"
        "   --sort           returns result in sorted order\n"
        "   --recursive, -r  returns all key names recursively for the given path\n"
        "   -p               append slash (/) to directories\n"
        "   --long, -l       also print the TTL and the value of each key\n"
        "   --quorum, -q     require quorum for get request\n"
        "   --consistent     the same as --quorum\n"
        "   --at when        read an earlier version: an index, a time (2026-03-02 14:00) or an "
        "age (2h)\n"
        "   \n");
    buf_fini(&text);
}

TEST(with_example_and_groups)
{
    static const struct opt_def defs[] = {
        {.name = "report", .kind = OPT_BOOL, .text = "one"},
        {.name = "port", .kind = OPT_BOOL, .text = "two"},
        {.name = "at", .kind = OPT_INT, .text = "of <key>", .fallback = "3"},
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

TEST(of_command_without_options)
{
    struct buf text = {0};
    const struct ctl_command *user = find("user");

    etcdctl_layout_command(&text, user, commands_find(user, "list"));
    ck_assert_str_eq(buf_cstr(&text), "NAME:\n   etcdctl user list - list all current users\n\n"
                                      "USAGE:\n   etcdctl user list  \n");
    buf_fini(&text);
}

TEST(of_group)
{
    struct buf text = {0};

    etcdctl_layout_group(&text, find("auth"), false);
    ck_assert_str_eq(buf_cstr(&text),
                     "NAME:\n   etcdctl auth - turn accounts on or off\n\n"
                     "USAGE:\n   etcdctl auth command [command options] [arguments...]\n\n"
                     "COMMANDS:\n"
                     "   enable   enable auth access controls\n"
                     "   disable  disable auth access controls\n\n"
                     "OPTIONS:\n   --help, -h  show help\n   \n");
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
