/* commands: see commands.h. Order and texts are those of the reference's help. */
#include "cli/commands.h"

#include <string.h>

#define TTL                                                                                        \
    {                                                                                              \
        .name = "ttl", .kind = OPT_INT, .text = "key time-to-live in seconds", .fallback = "0"     \
    }
#define SORT                                                                                       \
    {                                                                                              \
        .name = "sort", .kind = OPT_BOOL, .text = "returns result in sorted order"                 \
    }
#define QUORUM                                                                                     \
    {                                                                                              \
        .name = "quorum", .alias = "q", .kind = OPT_BOOL, .text = "require quorum for get request" \
    }
#define AFTER_INDEX                                                                                \
    {                                                                                              \
        .name = "after-index", .kind = OPT_INT, .text = "watch after the given index",             \
        .fallback = "0"                                                                            \
    }

static const struct opt_def backup_defs[] = {
    {.name = "data-dir", .kind = OPT_TEXT, .text = "Path to the etcd data dir"},
    {.name = "wal-dir", .kind = OPT_TEXT, .text = "Path to the etcd wal dir"},
    {.name = "backup-dir", .kind = OPT_TEXT, .text = "Path to the backup dir"},
    {.name = "backup-wal-dir", .kind = OPT_TEXT, .text = "Path to the backup wal dir"},
    {.name = "with-v3", .kind = OPT_BOOL, .text = "Backup v3 backend data"},
};
static const struct opt_def ttl_defs[] = {TTL};
static const struct opt_def mk_defs[] = {
    {.name = "in-order", .kind = OPT_BOOL, .text = "create in-order key under directory <key>"},
    TTL,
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
static const struct opt_def get_defs[] = {
    SORT,
    QUORUM,
    {.name = "raw", .kind = OPT_BOOL, .text = "print exactly the bytes of the value"},
    {.name = "min-index", .kind = OPT_INT, .text = "wait until the server has this index"},
};
static const struct opt_def ls_defs[] = {
    SORT,
    {.name = "recursive",
     .alias = "r",
     .kind = OPT_BOOL,
     .text = "returns all key names recursively for the given path"},
    {.name = "p", .kind = OPT_BOOL, .text = "append slash (/) to directories"},
    QUORUM,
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
static const struct opt_def lock_defs[] = {
    {.name = "ttl",
     .kind = OPT_INT,
     .text = "seconds after which the lock is free if its holder has died",
     .fallback = "10"},
    {.name = "wait", .kind = OPT_INT, .text = "seconds to wait for the lock; without it, for ever"},
    {.name = "value", .kind = OPT_TEXT, .text = "value of the key, for others to read"},
};
static const struct opt_def watch_defs[] = {
    {.name = "forever", .alias = "f", .kind = OPT_BOOL, .text = "forever watch a key until CTRL+C"},
    AFTER_INDEX,
    {.name = "recursive",
     .alias = "r",
     .kind = OPT_BOOL,
     .text = "returns all values for key and child keys"},
};
static const struct opt_def import_defs[] = {
    {.name = "delete",
     .kind = OPT_BOOL,
     .text = "delete keys that a completely exported directory does not have"},
};
static const struct opt_def exec_watch_defs[] = {
    AFTER_INDEX,
    {.name = "index-file",
     .kind = OPT_TEXT,
     .text = "run one program at a time, and keep in this file how far it has come"},
    {.name = "recursive",
     .alias = "r",
     .kind = OPT_BOOL,
     .text = "watch all values for key and child keys"},
};
static const struct opt_def health_defs[] = {
    {.name = "forever",
     .alias = "f",
     .kind = OPT_BOOL,
     .text = "forever check the health every 10 second until CTRL+C"},
};
static const struct opt_def roles_defs[] = {
    {.name = "roles", .kind = OPT_LIST, .text = "List of roles to grant or revoke"},
};
static const struct opt_def grant_defs[] = {
    {.name = "path", .kind = OPT_TEXT, .text = "Path granted for the role to access"},
    {.name = "read", .kind = OPT_BOOL, .text = "Grant read-only access"},
    {.name = "write", .kind = OPT_BOOL, .text = "Grant write-only access"},
    {.name = "readwrite", .alias = "rw", .kind = OPT_BOOL, .text = "Grant read-write access"},
};
static const struct opt_def revoke_defs[] = {
    {.name = "path", .kind = OPT_TEXT, .text = "Path revoked for the role to access"},
    {.name = "read", .kind = OPT_BOOL, .text = "Revoke read access"},
    {.name = "write", .kind = OPT_BOOL, .text = "Revoke write access"},
    {.name = "readwrite", .alias = "rw", .kind = OPT_BOOL, .text = "Revoke read-write access"},
};

#define DEFS(array) .defs = (array), .defs_count = CP_COUNT(array)

static const struct ctl_command member_subs[] = {
    {"list", "enumerate existing cluster members", " ", .run = member_list_run},
    {"add", "add a new member to the etcd cluster", "<name> <peerURL>", .takes = 2,
     .run = member_add_run, .is_no_transaction = true},
    {"remove", "remove an existing member from the etcd cluster", "<memberID>", .takes = 1,
     .run = member_remove_run, .is_no_transaction = true},
    {"update", "update an existing member in the etcd cluster", "<memberID> <peerURLs>", .takes = 2,
     .run = member_update_run, .is_no_transaction = true},
};
static const struct ctl_command user_subs[] = {
    {"add", "add a new user for the etcd cluster", "<user>", .takes = 1, .run = user_password_run,
     .is_no_transaction = true},
    {"get", "get details for a user", "<user>", .takes = 1, .run = account_get_run},
    {"list", "list all current users", " ", .run = account_list_run},
    {"remove", "remove a user for the etcd cluster", "<user>", .takes = 1,
     .run = account_remove_run, .is_no_transaction = true},
    {"grant", "grant roles to an etcd user", "<user>", DEFS(roles_defs), .takes = 1,
     .run = user_roles_run, .is_no_transaction = true},
    {"revoke", "revoke roles for an etcd user", "<user>", DEFS(roles_defs), .takes = 1,
     .run = user_roles_run, .is_no_transaction = true},
    {"passwd", "change password for a user", "<user>", .takes = 1, .run = user_password_run,
     .is_no_transaction = true},
};
static const struct ctl_command role_subs[] = {
    {"add", "add a new role for the etcd cluster", "<role>", .takes = 1, .run = role_add_run,
     .is_no_transaction = true},
    {"get", "get details for a role", "<role>", .takes = 1, .run = account_get_run},
    {"list", "list all roles", " ", .run = account_list_run},
    {"remove", "remove a role from the etcd cluster", "<role>", .takes = 1,
     .run = account_remove_run, .is_no_transaction = true},
    {"grant", "grant path matches to an etcd role", "<role>", DEFS(grant_defs), .takes = 1,
     .run = role_paths_run, .is_no_transaction = true},
    {"revoke", "revoke path matches for an etcd role", "<role>", DEFS(revoke_defs), .takes = 1,
     .run = role_paths_run, .is_no_transaction = true},
};
static const struct ctl_command auth_subs[] = {
    {"enable", "enable auth access controls", " ", .run = auth_switch_run,
     .is_no_transaction = true},
    {"disable", "disable auth access controls", " ", .run = auth_switch_run,
     .is_no_transaction = true},
};

#define SUBS(array) .subs = (array), .subs_count = CP_COUNT(array)

const struct ctl_command commands[] = {
    {"backup", "backup an etcd directory", " ", DEFS(backup_defs), .run = backup_run},
    {"cluster-health", "check the health of the etcd cluster", " ", DEFS(health_defs),
     .run = health_run},
    {"mk", "make a new key with a given value", "<key> <value>", DEFS(mk_defs), .takes = 2,
     .run = key_change_run},
    {"mkdir", "make a new directory", "<key>", DEFS(ttl_defs), .takes = 1, .run = key_change_run},
    {"rm", "remove a key or a directory", "<key>", DEFS(rm_defs), .takes = 1,
     .run = key_change_run},
    {"rmdir", "removes the key if it is an empty directory or a key-value pair", "<key>",
     .takes = 1, .run = key_change_run},
    {"get", "retrieve the value of a key", "<key>", DEFS(get_defs), .takes = 1, .run = get_run},
    {"ls", "retrieve a directory", "[key]", DEFS(ls_defs), .takes = 1, .run = ls_run},
    {"set", "set the value of a key", "<key> <value>",
     "Set sets the value of a key.\n\n"
     "   When <value> begins with '-', <value> is interpreted as a flag.\n"
     "   Insert '--' for workaround:\n\n   $ set -- <key> <value>",
     DEFS(set_defs), .takes = 2, .run = key_change_run},
    {"setdir", "create a new directory or update an existing directory TTL", "<key>",
     DEFS(ttl_defs), .takes = 1, .run = key_change_run},
    {"update", "update an existing key with a given value", "<key> <value>", DEFS(ttl_defs),
     .takes = 2, .run = key_change_run},
    {"updatedir", "update an existing directory", "<key>", DEFS(ttl_defs), .takes = 1,
     .run = key_change_run},
    {"watch", "watch a key for changes", "<key>", DEFS(watch_defs), .takes = 1, .run = watch_run},
    {"exec-watch", "watch a key for changes and exec an executable", "<key> -- <command> [args...]",
     "The command finds the change in ETCD_WATCH_ACTION, ETCD_WATCH_KEY, ETCD_WATCH_VALUE and\n"
     "   ETCD_WATCH_MODIFIED_INDEX.",
     DEFS(exec_watch_defs), .takes = SIZE_MAX, .run = exec_watch_run},
    {"lock", "run a command while holding a lock", "<key> -- <command> [args...]",
     "Waits until <key> does not exist, creates it, and runs the command. The key is removed\n"
     "   when the command ends. If the lock is lost, the command is ended, and the status is 76.\n"
     "   COPSE_FENCE makes writes of the command depend on the lock.",
     DEFS(lock_defs), .takes = SIZE_MAX, .run = lock_run},
    {"txn", "change several keys at once, if conditions hold", "[file]",
     "Sends the JSON of the file, or of standard input, and prints the response.\n"
     "   copse-lock(1) describes both.",
     .takes = 1, .run = txn_run},
    {"incr", "add a whole number, by default 1, to the value of a key", "<key> [number]",
     DEFS(ttl_defs), .takes = 2, .is_no_transaction = true, .run = incr_run},
    {"export", "write keys as lines of JSON", "[dir...]",
     "Writes all keys of the directories, one line each, for import. The default is /.\n"
     "   Keys that begin with _ are left out unless named.",
     .run = export_run},
    {"import", "make keys equal to exported lines", "[file]",
     "Reads lines of export from the file or from standard input, checks them all, and\n"
     "   writes the keys that differ. It can be repeated.",
     DEFS(import_defs), .takes = 1, .run = import_run, .is_no_transaction = true},
    {"member", "member add, remove and list subcommands", "[arguments...]", SUBS(member_subs)},
    {"user", "user add, grant and revoke subcommands", "[arguments...]", SUBS(user_subs)},
    {"role", "role add, grant and revoke subcommands", "[arguments...]", SUBS(role_subs)},
    {"auth", "overall auth controls", "[arguments...]", SUBS(auth_subs)},
};
const size_t commands_count = CP_COUNT(commands);

const struct opt_def commands_options[] = {
    {.name = "debug",
     .kind = OPT_BOOL,
     .text = "output cURL commands which can be used to reproduce the request"},
    {.name = "no-sync",
     .kind = OPT_BOOL,
     .text = "don't synchronize cluster information before sending request"},
    {.name = "output",
     .alias = "o",
     .kind = OPT_TEXT,
     .value_name = "simple",
     .text = "output response in the given format (simple, `extended` or `json`)",
     .fallback = "simple"},
    {.name = "discovery-srv",
     .alias = "D",
     .kind = OPT_TEXT,
     .text = "domain name to query for SRV records describing cluster endpoints"},
    {.name = "insecure-discovery",
     .kind = OPT_BOOL,
     .text = "accept insecure SRV records describing cluster endpoints"},
    {.name = "peers",
     .alias = "C",
     .kind = OPT_TEXT,
     .text = "DEPRECATED - \"--endpoints\" should be used instead"},
    {.name = "endpoint",
     .kind = OPT_TEXT,
     .text = "DEPRECATED - \"--endpoints\" should be used instead"},
    {.name = "endpoints",
     .kind = OPT_TEXT,
     .text = "a comma-delimited list of machine addresses in the cluster (default: "
             "\"http://127.0.0.1:2379,http://127.0.0.1:4001\")"},
    {.name = "cert-file",
     .kind = OPT_TEXT,
     .text = "identify HTTPS client using this SSL certificate file"},
    {.name = "key-file", .kind = OPT_TEXT, .text = "identify HTTPS client using this SSL key file"},
    {.name = "ca-file",
     .kind = OPT_TEXT,
     .text = "verify certificates of HTTPS-enabled servers using this CA bundle"},
    {.name = "username",
     .alias = "u",
     .kind = OPT_TEXT,
     .text = "provide username[:password] and prompt if password is not supplied."},
    {.name = "timeout",
     .kind = OPT_DURATION,
     .text = "connection timeout per request",
     .fallback = "2s"},
    {.name = "total-timeout",
     .kind = OPT_DURATION,
     .text = "timeout for the command execution (except watch)",
     .fallback = "5s"},
};
const size_t commands_options_count = CP_COUNT(commands_options);

const struct ctl_command *commands_find(const struct ctl_command *rows, size_t count,
                                        const char *name)
{
    for (size_t i = 0; i < count; i++) {
        if (strcmp(rows[i].name, name) == 0)
            return &rows[i];
    }
    return NULL;
}
