/* The options and help of register. */
#include "cli/register/commands.h"

static const struct opt_def register_defs[] = {
    {.name = "health",
     .kind = OPT_ONE_TEXT,
     .value_name = "command",
     .text = "keep the key only while this shell command succeeds; it runs once a second"},
    {.name = "host",
     .kind = OPT_TEXT,
     .value_name = "name",
     .text = "what {host} means (default: the short host name)"},
    {.name = "ttl",
     .kind = OPT_TIME,
     .value_name = "time",
     .text = "remove the key this long after this machine has died",
     .fallback = "10"},
};

const struct ctl_command register_commands[] = {
    {"register", "keep a key while a service is healthy", "<key> <value>",
     "Keeps KEY until you stop the command, and then removes the key. With --health, the\n"
     "key is created when the check passes, and removed after three failures in a row.\n"
     "{host} in KEY, VALUE or the user's name becomes the name of this machine, so that\n"
     "each clone of a machine gets its own key.",
     DEFS(register_defs), .takes = 2, .surplus = SURPLUS_OF_VALUE, .run = register_run,
     .program_hint =
         "To keep a key while a command runs, use `copse lock --value VALUE KEY -- COMMAND`.\n"
         "It stops the command if the key is lost, and does not fill in {host}.",
     .is_no_transaction = true,
     .examples = {"register --health ./is-up '/services/web/{host}' 10.0.0.11:8080"}},
    {0},
};
