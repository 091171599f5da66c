/* The options and help of pull and render. */
#include "deliver/pull/commands.h"

#include "cli/common/when.h"
#include "deliver/checkout/source_tree.h"
#include "deliver/pull/settings.h"

#define RECIPE_STEP "format typed decrypt upcase template render allow-empty"

static const struct opt_def pull_options[] = {
    {"watch", NULL, OPT_BOOL, NULL, "keep running, and deliver each change", NULL},
    {"config-file", NULL, OPT_TEXT, "file", "read options, key and dest from this YAML file", NULL},
    {"host", NULL, OPT_TEXT, "name", "what {host} means there (default: the short host name)",
     NULL},
    RECIPE_OPTIONS,
    DELIVERY_OPTIONS,
    {"health", NULL, OPT_TEXT, "command",
     "test the service with this, and go back if a change makes it fail", NULL},
    {"grace", NULL, OPT_TIME, "time", "wait this long after the reload before --health", "0"},
    {"bake", NULL, OPT_TIME, "time", "run --health for this long", "10"},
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

static const struct opt_def render_options[] = {
    {"config-file", NULL, OPT_TEXT, "file",
     "take the key and what makes content from this file of pull", NULL},
    {"host", NULL, OPT_TEXT, "name", "what {host} means there", NULL},
    {"from", NULL, OPT_LIST, "path=key",
     "read this key from the path, as push --delete would store it", NULL},
    SOURCE_TREE_OPTIONS,
    RECIPE_OPTIONS,
    WHEN_OPTION("at", "read the server's keys as they were"),
    {"mode", NULL, OPT_LIST, "[pattern=]mode", "mode of the files, or of those that match", NULL},
    {"diff", NULL, OPT_BOOL, NULL, "print how the files differ from those of the stored inputs",
     NULL},
    {"exit-code", NULL, OPT_BOOL, NULL, "with --diff: exit with 5 if they differ", NULL},
    {"explain", NULL, OPT_BOOL, NULL, "print each value with the layer that has set it", NULL},
    {"check", NULL, OPT_TEXT, "command", "run this on the result; {} is its path", NULL},
    {"command-timeout", NULL, OPT_TIME, "time", "kill a command after this; 0: never", "60"},
};

static const struct option_group render_steps[] = {
    {"WHAT TO READ", "from git exclude follow-links layer live optional at"},
    {"WHAT TO MAKE", RECIPE_STEP " mode"},
    {"WHAT TO SHOW", "diff exit-code explain check"},
    {0},
};

static const struct option_group pull_steps[] = {
    {"WHAT TO READ", "layer live optional at"},
    {"WHAT TO MAKE", RECIPE_STEP},
    {"WHERE TO PUT IT", "owner mode in-place"},
    {"CHECK AND HEAL", "check reload health grace bake"},
    {"REPORT", "report report-output heartbeat"},
    {0},
};

const struct ctl_command pull_commands[] = {
    {.name = "pull",
     .text = "write keys to a file or directory, check it, and reload a service",
     .arguments = "<key> <dest>",
     .description =
         "Replaces <dest> in one step. With --format, --render or --template, - prints instead.",
     .example =
         "pull --watch --check 'nginx -t' --reload 'nginx -s reload' /cfg/nginx /etc/nginx/site",
     DEFS(pull_options),
     .option_groups = pull_steps,
     .takes = 2,
     .run = pull_run},
    {.name = "render",
     .text = "show the files that pull would write, also before a push",
     .arguments = "<key> [out]",
     .description =
         "Prints the files, or writes them to <out>, which must be missing or an empty directory.\n"
         "   With --config-file, the only argument is <out>. It decrypts only with --decrypt on "
         "the\n"
         "   command line.",
     .example = "render --config-file repo/pull/web.yaml --host lb2 --git --from repo=/cfg --diff",
     DEFS(render_options),
     .option_groups = render_steps,
     .takes = 1, /* so that a misspelt option never becomes <out> */
     .run = render_command_run},
    {0},
};
