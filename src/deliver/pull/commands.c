/* The options and help of pull. */
#include "deliver/pull/commands.h"

#include "client/common/when.h"
#include "deliver/pull/settings.h"

static const struct opt_def pull_options[] = {
    {"watch", NULL, OPT_BOOL, NULL, "keep running, and deliver each change", NULL},
    {"config-file", NULL, OPT_TEXT, "file", "read options, key and dest from this YAML file", NULL},
    {"host", NULL, OPT_TEXT, "name", "what {host} means there (default: the short host name)",
     NULL},
    RECIPE_OPTIONS,
    DELIVERY_OPTIONS,
    {"health", NULL, OPT_TEXT, "command",
     "test the service within 5 s; go back if a change makes this fail", NULL},
    {"grace", NULL, OPT_TIME, "time", "time that the service needs to start after the reload", "0"},
    {"bake", NULL, OPT_TIME, "time", "run --health for this long", "10"},
    {"lock", NULL, OPT_TEXT, "key", "change one machine at a time, of all that name this lock",
     NULL},
    {"report", NULL, OPT_TEXT, "key", "store the result in this key, for rollout and push --canary",
     NULL},
    {"report-output", NULL, OPT_BOOL, NULL,
     "report the last line of a failed command; it may hold a secret", NULL},
    {"heartbeat", NULL, OPT_TIME, "time",
     "how often --watch looks at files and health, and renews the report", "30"},
    {"interval", NULL, OPT_TIME, "time", "pause between rounds of --watch", "3"},
    {"command-timeout", NULL, OPT_TIME, "time", "kill a command after this; 0: never", "60"},
    WHEN_OPTION("at", "deliver the keys as they were"),
};

static const struct option_group pull_steps[] = {
    {"WHAT TO READ", "layer live optional at"},
    {"WHAT TO MAKE", RECIPE_STEP},
    {"WHERE TO PUT IT", "owner mode in-place"},
    {"CHECK AND HEAL", "check reload health grace bake lock"},
    {"REPORT", "report report-output heartbeat"},
    {0},
};

const struct ctl_command pull_commands[] = {
    {.name = "pull",
     .text = "write keys to a file or directory, check it, and reload a service",
     .arguments = "<key> <dest>",
     .description =
         "Replaces <dest> in one step. With --format, --render or --template, - prints instead.",
     .examples =
         {"pull --watch --check 'nginx -t' --reload 'nginx -s reload' /cfg/nginx /etc/nginx/site"},
     DEFS(pull_options),
     .option_groups = pull_steps,
     .takes = 2,
     .run = pull_run},
    {0},
};
