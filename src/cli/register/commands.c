/* The options and help of register. */
#include "cli/register/commands.h"

static const struct opt_def register_defs[] = {
    {.name = "health",
     .kind = OPT_TEXT,
     .text = "shell command that must succeed for the key to exist; runs once a second"},
    {.name = "host",
     .kind = OPT_TEXT,
     .value_name = "name",
     .text = "what {host} means (default: the short host name)"},
    {.name = "ttl",
     .kind = OPT_TIME,
     .text = "time after which the key goes if this machine has died",
     .fallback = "10"},
};

const struct ctl_command register_commands[] = {
    {"register", "keep a key while a service is healthy", "<key> <value>",
     "Holds <key> as a lease until it is stopped. With --health, the key appears at the first\n"
     "   pass, goes after three failures in a row, and returns at the next pass. SIGTERM removes\n"
     "   the key at once. {host} in <key>, <value> or the user's name becomes the name of this\n"
     "   machine, so that each clone of a machine gets its own key.",
     DEFS(register_defs), .takes = 2, .surplus = SURPLUS_OF_VALUE, .run = register_run,
     .is_no_transaction = true},
    {0},
};
