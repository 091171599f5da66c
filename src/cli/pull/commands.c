/* The options and help of pull, run and rollout. */
#include "cli/pull/commands.h"

#include "cli/common/when.h"
#include "cli/pull/settings.h"

static const struct opt_def pull_options[] = {
    {"watch", NULL, OPT_BOOL, NULL, "keep running, and deliver each change", NULL},
    RECIPE_OPTIONS,
    DELIVERY_OPTIONS,
    {"report", NULL, OPT_TEXT, "key", "store the result in this key, for rollout", NULL},
    {"interval", NULL, OPT_TIME, "time", "pause between rounds of --watch", "3"},
    {"command-timeout", NULL, OPT_TIME, "time", "kill a command after this; 0: never", "60"},
    WHEN_OPTION("at", "deliver the keys as they were"),
};

static const struct opt_def run_options[] = {RECIPE_RUN_OPTIONS};

const struct ctl_command pull_commands[] = {
    {.name = "pull",
     .text = "write keys to a file or directory, check it, and reload a service",
     .arguments = "<key> <dest>",
     .description = "Replaces <dest> in one step. With --format or --render, - prints instead.",
     DEFS(pull_options),
     .takes = 2,
     .run = pull_run},
    {.name = "run",
     .text = "start a program with keys as its environment",
     .arguments = "<key> -- <command> [args...]",
     .description =
         "<key>/db/host becomes the variable db_host. Keys override inherited variables.",
     DEFS(run_options),
     .takes = 1,
     .run = run_run},
    {0},
};
