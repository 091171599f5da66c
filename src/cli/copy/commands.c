#include "cli/copy/commands.h"

static const struct opt_def import_defs[] = {
    {.name = "delete",
     .kind = OPT_BOOL,
     .text = "delete keys that a completely exported directory does not have"},
};

const struct ctl_command copy_commands[] = {
    {"export", "write keys as lines of JSON", "[dir...]",
     "Writes all keys of the directories, one line each, for import. The default is /.\n"
     "   Keys that begin with _ are left out unless named.",
     .run = export_run},
    {"import", "make keys equal to exported lines", "[file]",
     "Reads lines of export from the file or from standard input, checks them all, and\n"
     "   writes the keys that differ. It can be repeated.",
     DEFS(import_defs), .takes = 1, .run = import_run, .is_no_transaction = true},
    {0},
};
