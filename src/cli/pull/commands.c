/* The options and help of pull, run and rollout. */
#include "cli/pull/commands.h"

#include "cli/common/when.h"

static const struct opt_def pull_options[] = {
    {"watch", NULL, OPT_BOOL, NULL, "keep running, and deliver each change", NULL},
    {"format", NULL, OPT_TEXT, "format", "write one file: json or env", NULL},
    {"upcase", NULL, OPT_BOOL, NULL, "write the names of variables in capitals", NULL},
    {"render", NULL, OPT_TEXT, "command",
     "write the output of this command, which reads the keys as JSON", NULL},
    {"check", NULL, OPT_TEXT, "command",
     "keep the old content if this fails; {} is the path of the new content", NULL},
    {"reload", NULL, OPT_TEXT, "command", "run this after a change, until it succeeds", NULL},
    {"report", NULL, OPT_TEXT, "key", "store the result in this key, for rollout", NULL},
    {"owner", NULL, OPT_TEXT, "user:group", "owner and group of the files", NULL},
    {"mode", NULL, OPT_TEXT, "mode", "mode of the files; secrets need 600", NULL},
    {"allow-empty", NULL, OPT_BOOL, NULL,
     "accept a directory without values, and an empty rendering", NULL},
    {"interval", NULL, OPT_TEXT, "seconds", "pause between rounds of --watch", "3"},
    {"command-timeout", NULL, OPT_TEXT, "seconds", "kill a command after this; 0: never", "60"},
    WHEN_OPTION("at", "deliver the keys as they were"),
};

static const struct opt_def run_options[] = {
    {"upcase", NULL, OPT_BOOL, NULL, "write the names of variables in capitals", NULL},
    {"allow-empty", NULL, OPT_BOOL, NULL, "accept a directory without values", NULL},
};

static const struct opt_def rollout_options[] = {
    {"wait", NULL, OPT_TEXT, "seconds", "wait this long for all machines to be current", NULL},
};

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
    {.name = "rollout",
     .text = "show which machines have pulled the latest change",
     .arguments = "<directory>",
     .description = "Reads the reports of pull --report. Exits with 5 unless all are current.",
     DEFS(rollout_options),
     .takes = 1,
     .run = rollout_run},
    {0},
};
