#include "deliver/push/commands.h"

#include "cli/common/message.h"
#include "deliver/checkout/source_tree.h"
#include "deliver/push/canary_run.h"

static const struct opt_def push_defs[] = {
    {.name = "format",
     .kind = OPT_TEXT,
     .value_name = "format",
     .text = "json, yaml, env, or raw for one value (default: by the suffix, else raw)"},
    {.name = "delete", .kind = OPT_BOOL, .text = "delete the keys that the source lacks"},
    {.name = "allow-empty",
     .kind = OPT_BOOL,
     .text = "accept a source without values, or empty standard input"},
    SOURCE_TREE_OPTIONS,
    {.name = "dry-run", .kind = OPT_BOOL, .text = "show the changes, and write nothing"},
    {.name = "exit-code",
     .kind = OPT_BOOL,
     .text = "with --dry-run: exit with 5 if there are changes"},
    {.name = "keys", .kind = OPT_BOOL, .text = "with --dry-run: show no values"},
    MESSAGE_OPTION,
    CANARY_OPTIONS,
};

const struct ctl_command push_commands[] = {
    {"push", "store a file or directory as keys, in one step", "<source> <key>",
     "Turns a JSON, YAML or .env file, or a directory of files, into keys below <key>. Any\n"
     "   other file becomes one value, and - is standard input. Only differences are written.\n"
     "   Readers see all of them or none. With --canary, machines that run pull --watch try the\n"
     "   change first, and it is written only if all of them pass.",
     DEFS(push_defs), .takes = 2, .run = push_run,
     .example = "push --git --delete --canary 1 repo /cfg"},
    {0},
};
