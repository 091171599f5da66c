#include "base/voice.h"
/* Reading the words of a command. */
#include "commands/command_line.h"
#include "commands/commands.h"
#include "test.h"

static const struct opt_def defs[] = {{.name = "a", .kind = OPT_BOOL},
                                      {.name = "b", .kind = OPT_BOOL},
                                      {.name = "c", .kind = OPT_BOOL}};

/* Checks that the option at SPECIAL becomes the value, and that the two others are set. */
static void check_becomes_value(const char *program, const struct ctl_command *c, size_t special)
{
    struct opts o, global = {.defs = commands_options, .count = commands_options_count};
    struct session s = {.program = program, .group = "", .command = "go", .global = &global};
    char *words[] = {(char[]){"/key"}, (char[]){"-a"}, (char[]){"-b"}, (char[]){"-c"}};
    struct buf why = {0};

    ck_assert(command_line_read(&s, c, words, CP_COUNT(words), &o, &why));
    ck_assert_uint_eq(o.args_count, 2);
    ck_assert_str_eq(o.args[1], words[1 + special]);
    for (size_t i = 0; i < CP_COUNT(defs); i++)
        ck_assert_int_eq(opts_flag(&o, defs[i].name), i != special);
    opts_fini(&o);
    buf_fini(&why);
}

TEST(a_special_option_can_be_anywhere_in_its_table)
{
    for (size_t i = 0; i < CP_COUNT(defs); i++) {
        const struct ctl_command hides = {DEFS(defs), .takes = 2,
                                          .copse_only_option = defs[i].name};
        const struct ctl_command yields = {DEFS(defs), .takes = 2, .yielding_option = defs[i].name};

        voice_set(VOICE_ETCD);
        check_becomes_value("etcdctl", &hides, i);
        check_becomes_value("etcdctl", &yields, i);
        voice_set(VOICE_PLAIN);
    }
}
