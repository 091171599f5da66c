#include "cli/watch/commands.h"

#define AFTER_INDEX                                                                                \
    {.name = "after-index", .kind = OPT_INT, .text = "watch after the given index", .fallback = "0"}
#define DIRECTORIES                                                                                \
    {.name = "directories", .kind = OPT_BOOL, .text = "also report the removal of a directory"}

static const struct opt_def watch_defs[] = {
    {.name = "forever", .alias = "f", .kind = OPT_BOOL, .text = "forever watch a key until CTRL+C"},
    AFTER_INDEX,
    DIRECTORIES,
    {.name = "recursive",
     .alias = "r",
     .kind = OPT_BOOL,
     .text = "returns all values for key and child keys"},
    {.name = "wait",
     .kind = OPT_TIME,
     .value_name = "time",
     .text = "give up with status 75 after this time; with --forever, end with 0"},
};
static const struct opt_def exec_watch_defs[] = {
    AFTER_INDEX,
    DIRECTORIES,
    {.name = "index-file",
     .kind = OPT_TEXT,
     .text = "run one program at a time, and keep in this file how far it has come"},
    {.name = "recursive",
     .alias = "r",
     .kind = OPT_BOOL,
     .text = "watch all values for key and child keys"},
};

const struct ctl_command watch_commands[] = {
    {"watch", "watch a key for changes", "<key>", DEFS(watch_defs), .takes = 1,
     .surplus = SURPLUS_IGNORED, .prints_event = true, .run = watch_run},
    {"exec-watch", "watch a key for changes and exec an executable", "<key> -- <command> [args...]",
     "The command finds the change in ETCD_WATCH_ACTION, ETCD_WATCH_KEY, ETCD_WATCH_VALUE and\n"
     "   ETCD_WATCH_MODIFIED_INDEX.",
     DEFS(exec_watch_defs), .takes = SIZE_MAX, .run = exec_watch_run},
    {0},
};
