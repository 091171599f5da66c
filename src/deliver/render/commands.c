/* The options and help of render. */
#include "deliver/render/commands.h"

#include "cli/common/when.h"
#include "deliver/checkout/source_tree.h"
#include "deliver/templates/recipe.h"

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

const struct ctl_command render_commands[] = {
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
