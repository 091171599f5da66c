#include "cli/copy/commands.h"

#include "client/common/when.h"

static const struct opt_def export_defs[] = {
    WHEN_OPTION("at", "export the keys as they were"),
    {.name = "hidden", .kind = OPT_BOOL, .text = "also export the keys whose names begin with _"},
};
static const struct opt_def import_defs[] = {
    {.name = "delete",
     .kind = OPT_BOOL,
     .text = "in the exported directories, also delete keys that are not in the input"},
    {.name = "dry-run", .kind = OPT_BOOL, .text = "show the changes, and write nothing"},
};

const struct ctl_command copy_commands[] = {
    {"export", "print keys as lines of JSON, for import", "[dir...]",
     "Writes all keys of the directories, one line each, for import. The default is /.\n"
     "   Keys that begin with _ are left out, unless you name them or give --hidden.",
     DEFS(export_defs), .run = export_run, .examples = {"export /app >app.jsonl"}},
    {"import", "store the keys that export has printed", "[file]",
     "Reads lines of export from the file or from standard input, checks them all, and\n"
     "   writes the keys that differ. It can be repeated. A JSON list of such lines and\n"
     "   a saved recursive GET are also accepted.",
     DEFS(import_defs), .takes = 1, .run = import_run, .is_no_transaction = true,
     .examples = {"import --delete --dry-run app.jsonl", "import app.jsonl"}},
    {0},
};
