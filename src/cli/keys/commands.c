#include "cli/keys/commands.h"

#include "client/common/when.h"

#define TTL                                                                                        \
    {.name = "ttl", .kind = OPT_SECONDS, .text = "key time-to-live in seconds", .fallback = "0"}
#define SORT {.name = "sort", .kind = OPT_BOOL, .text = "returns result in sorted order"}
#define QUORUM                                                                                     \
    {.name = "quorum", .alias = "q", .kind = OPT_BOOL, .text = "require quorum for get request"},  \
        {.name = "consistent", .kind = OPT_BOOL, .text = "the same as --quorum"}

static const struct opt_def get_defs[] = {
    SORT,
    QUORUM,
    {.name = "raw", .kind = OPT_BOOL, .text = "print exactly the bytes of the value"},
    {.name = "min-index", .kind = OPT_INT, .text = "wait until the server has this index"},
    WHEN_OPTION("at", "read the past"),
    {.name = "wait",
     .kind = OPT_TIME,
     .value_name = "time",
     .text = "wait this long for the key to exist, and for a server"},
};
static const struct opt_def set_defs[] = {
    TTL,
    {.name = "swap-with-value", .kind = OPT_TEXT, .text = "previous value"},
    {.name = "swap-with-index", .kind = OPT_INT, .text = "previous index", .fallback = "0"},
    {.name = "lease",
     .kind = OPT_TEXT,
     .value_name = "key",
     .text = "remove the key together with this lock"},
};
static const struct opt_def ls_defs[] = {
    SORT,
    {.name = "recursive",
     .alias = "r",
     .kind = OPT_BOOL,
     .text = "returns all key names recursively for the given path"},
    {.name = "p", .kind = OPT_BOOL, .text = "append slash (/) to directories"},
    {.name = "long",
     .alias = "l",
     .kind = OPT_BOOL,
     .text = "also print the ttl and the value of each key"},
    QUORUM,
    WHEN_OPTION("at", "read the past"),
};
static const struct opt_def rm_defs[] = {
    {.name = "dir",
     .kind = OPT_BOOL,
     .text = "removes the key if it is an empty directory or a key-value pair"},
    {.name = "recursive",
     .alias = "r",
     .kind = OPT_BOOL,
     .text = "removes the key and all child keys(if it is a directory)"},
    {.name = "with-value", .kind = OPT_TEXT, .text = "previous value"},
    {.name = "with-index", .kind = OPT_INT, .text = "previous index", .fallback = "0"},
};
static const struct opt_def mk_defs[] = {
    {.name = "in-order", .kind = OPT_BOOL, .text = "create in-order key under directory <key>"},
    TTL,
};
static const struct opt_def update_defs[] = {
    TTL,
    {.name = "refresh",
     .kind = OPT_BOOL,
     .text = "before <key>: renew the ttl, keep the value, and wake no watcher"},
};
static const struct opt_def ttl_defs[] = {TTL};

#define READS_KEY .takes = 1, .surplus = SURPLUS_IGNORED, .prints_event = true
#define CHANGES(...)                                                                               \
    .run = key_change_run, .variant = &(const struct key_change)                                   \
    {                                                                                              \
        __VA_ARGS__                                                                                \
    }
#define CHANGES_KEY(...) .takes = 1, .surplus = SURPLUS_REFUSED, CHANGES(__VA_ARGS__)
#define SETS_VALUE(action)                                                                         \
    .takes = 2, .surplus = SURPLUS_OF_VALUE, .prints_event = true,                                 \
    CHANGES(action, .has_value = true)

const struct ctl_command keys_commands[] = {
    {"get", "retrieve the value of a key", "<key>", DEFS(get_defs), READS_KEY, .run = get_run},
    {"set", "set the value of a key", "<key> <value>",
     "Set sets the value of a key.\n\n"
     "   When <value> begins with '-', <value> is interpreted as a flag.\n"
     "   Insert '--' for workaround:\n\n   $ copse set -- <key> <value>\n\n"
     "   Under the name copse, --ttl also takes a time such as 5m or 2h.",
     DEFS(set_defs), SETS_VALUE("set")},
    {"ls", "retrieve a directory", "[key]", DEFS(ls_defs), READS_KEY, .run = ls_run},
    {"rm", "remove a key or a directory", "<key>", DEFS(rm_defs), CHANGES_KEY(.action = "delete"),
     .prints_event = true},
    {"mk", "make a new key with a given value", "<key> <value>", DEFS(mk_defs),
     SETS_VALUE("create")},
    {"update", "update an existing key with a given value", "<key> <value>", DEFS(update_defs),
     SETS_VALUE("update"), .last_option_yields = true},
    {"incr", "add a whole number, by default 1, to the value of a key", "<key> [number]",
     DEFS(ttl_defs), .takes = 2, .surplus = SURPLUS_REFUSED, .prints_event = true,
     .is_no_transaction = true, .run = incr_run},
    {"txn", "change several keys at once, if conditions hold", "[file]",
     "Sends the JSON of the file, or of standard input, and prints the response.\n"
     "   The manual describes both in doc/api.md.",
     .takes = 1, .run = txn_run,
     .examples = {"txn <<<'{\"if\": [{\"key\": \"/lead\", \"exists\": false}],\n"
                  "      \"then\": [{\"action\": \"set\", \"key\": \"/lead\", \"value\": \"a\"},\n"
                  "               {\"action\": \"set\", \"key\": \"/term\", \"value\": \"1\"}]}'"}},
    {"mkdir", "make a new directory", "<key>", DEFS(ttl_defs),
     CHANGES_KEY("create", .is_dir = true)},
    {"setdir", "make a new directory, also in place of a key", "<key>",
     "If the directory exists, `copse setdir --ttl` sets its time to live. Otherwise that is an "
     "error.",
     DEFS(ttl_defs), CHANGES_KEY("set", .is_dir = true)},
    {"updatedir", "update an existing directory", "<key>", DEFS(ttl_defs), .takes = 1,
     .surplus = SURPLUS_ONE_IGNORED, CHANGES("update", .is_dir = true)},
    {"rmdir", "removes the key if it is an empty directory or a key-value pair", "<key>",
     CHANGES_KEY("delete", .is_dir = true)},
    {0},
};
