#include "cli/lock/commands.h"

static const struct opt_def lock_defs[] = {
    {.name = "ttl",
     .kind = OPT_TIME,
     .text = "time after which the lock is free if its holder has died",
     .fallback = "10"},
    {.name = "wait", .kind = OPT_TIME, .text = "time to wait for the lock; without it, for ever"},
    {.name = "value", .kind = OPT_TEXT, .text = "value of the key, for others to read"},
};

const struct ctl_command lock_commands[] = {
    {"lock", "run a command while holding a lock", "<key> -- <command> [args...]",
     "Waits until <key> does not exist, creates it, and runs the command. The key is removed\n"
     "   when the command ends. If the lock is lost, the command is ended, and the status is 76.\n"
     "   COPSE_FENCE makes writes of the command depend on the lock.",
     DEFS(lock_defs), .takes = SIZE_MAX, .run = lock_run},
    {0},
};
