#include "cli/history/commands.h"

#include "client/common/message.h"
#include "client/common/when.h"

static const struct opt_def history_defs[] = {
    {.name = "limit", .kind = OPT_INT, .text = "show at most this many changes", .fallback = "100"},
    {.name = "diff", .kind = OPT_BOOL, .text = "show the changed lines of long values"},
    {.name = "messages",
     .kind = OPT_BOOL,
     .text = "show transactions with their messages, as on a terminal"},
    {.name = "keep",
     .kind = OPT_TIME,
     .value_name = "age",
     .text = "keep the history of this directory for so long, such as 90d"},
    {.name = "max-bytes",
     .kind = OPT_TEXT,
     .value_name = "size",
     .text = "with --keep: keep at most this much, such as 64M"},
    {.name = "compact",
     .kind = OPT_INT,
     .value_name = "index",
     .text = "forget what is older than this index"},
    {.name = "off", .kind = OPT_BOOL, .text = "forget the history, and keep none from now on"},
};

static const struct opt_def rollback_defs[] = {
    WHEN_OPTION("to", "go back to this point"),
    {.name = "change",
     .kind = OPT_INT,
     .value_name = "index",
     .text = "undo only the write or transaction that holds this index, and keep later changes"},
    MESSAGE_OPTION,
    {.name = "dry-run", .kind = OPT_BOOL, .text = "show the changes, and write nothing"},
    {.name = "in-steps", .kind = OPT_BOOL, .text = "use several transactions if one is too small"},
};

const struct ctl_command history_commands[] = {
    {"history", "show who changed a key, when, and what it was", "<key>",
     "Lists the changes at or below <key>, newest first. A directory has a history only after "
     "--keep.",
     DEFS(history_defs), .takes = 1, .run = history_run},
    {"rollback", "undo a change, or go back to an earlier state", "<key>",
     "Without --to or --change, undoes the newest write or transaction at or below <key> that has\n"
     "   something to undo. It never revives or ends a service or a lock.",
     DEFS(rollback_defs), .takes = 1, .run = rollback_run},
    {0},
};
