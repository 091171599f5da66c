#include "commands/etcdctl_help.h"

#include "commands/commands.h"

#include <string.h>

static const struct {
    const char *name, *text, *description;
} commands[] = {
    {"get", "retrieve the value of a key", NULL},
    {"set", "set the value of a key",
     "Set sets the value of a key.\n\n"
     "   When <value> begins with '-', <value> is interpreted as a flag.\n"
     "   Insert '--' for workaround:\n\n"
     "   $ copse set -- <key> <value>\n\n"
     "   Under the name copse, --ttl also takes a time such as 5m or 2h."},
    {"ls", "retrieve a directory", NULL},
    {"rm", "remove a key or a directory", NULL},
    {"mk", "make a new key with a given value", NULL},
    {"update", "update an existing key with a given value", NULL},
    {"mkdir", "make a new directory", NULL},
    {"setdir", "make a new directory, also in place of a key",
     "If the directory exists, `copse setdir --ttl` sets its time to live. Otherwise that is an "
     "error."},
    {"updatedir", "update an existing directory", NULL},
    {"rmdir", "removes the key if it is an empty directory or a key-value pair", NULL},
    {"watch", "watch a key for changes", NULL},
    {"exec-watch", "watch a key for changes and exec an executable",
     "The command finds the change in ETCD_WATCH_ACTION, ETCD_WATCH_KEY, ETCD_WATCH_VALUE and\n"
     "   ETCD_WATCH_MODIFIED_INDEX."},
    {"cluster-health", "check the health of the etcd cluster", NULL},
    {"auth", "turn accounts on or off", NULL},
    {"member list", "enumerate existing cluster members", NULL},
    {"member add", "add a new member to the etcd cluster", NULL},
    {"member remove", "remove an existing member from the etcd cluster",
     "Give the ID or the name of the member."},
    {"member update", "update an existing member in the etcd cluster",
     "Give the ID or the name of the member."},
    {"user add", "add a new user for the etcd cluster", NULL},
    {"user get", "get details for a user", NULL},
    {"user list", "list all current users", NULL},
    {"user remove", "remove a user for the etcd cluster", NULL},
    {"user grant", "grant roles to an etcd user", NULL},
    {"user revoke", "revoke roles for an etcd user", NULL},
    {"user passwd", "change password for a user", NULL},
    {"role add", "add a new role for the etcd cluster", NULL},
    {"role get", "get details for a role", NULL},
    {"role list", "list all roles", NULL},
    {"role remove", "remove a role from the etcd cluster", NULL},
    {"role grant", "grant path matches to an etcd role", NULL},
    {"role revoke", "revoke path matches for an etcd role", NULL},
    {"auth enable", "enable auth access controls", NULL},
    {"auth disable", "disable auth access controls", NULL},
};

static const struct {
    const char *command; /* NULL: all that have an option of this name, unless it is an OPT_TIME */
    const char *name, *text;
} options[] = {
    {"get", "min-index", "wait until the server has this index"},
    {"set", "swap-with-value", "previous value"},
    {"set", "swap-with-index", "previous index (default: 0)"},
    {"ls", "recursive", "returns all key names recursively for the given path"},
    {"ls", "p", "append slash (/) to directories"},
    {"rm", "dir", "removes the key if it is an empty directory or a key-value pair"},
    {"rm", "recursive", "removes the key and all child keys(if it is a directory)"},
    {"rm", "with-value", "previous value"},
    {"rm", "with-index", "previous index (default: 0)"},
    {"mk", "in-order", "create in-order key under directory <key>"},
    {"watch", "forever", "forever watch a key until CTRL+C"},
    {"watch", "recursive", "returns all values for key and child keys"},
    {"watch", "directories", "also report the removal of a directory"},
    {"exec-watch", "directories", "also report the removal of a directory"},
    {"exec-watch", "index-file",
     "run one program at a time, and keep in this file how far it has come"},
    {"exec-watch", "recursive", "watch all values for key and child keys"},
    {"cluster-health", "forever", "forever check the health every 10 second until CTRL+C"},
    {"role grant", "path", "Path granted for the role to access"},
    {"role grant", "read", "Grant read-only access"},
    {"role grant", "write", "Grant write-only access"},
    {"role grant", "readwrite", "Grant read-write access"},
    {"role grant", "backup", "Grant the right to fetch backups; takes no path"},
    {"role revoke", "path", "Path revoked for the role to access"},
    {"role revoke", "read", "Revoke read access"},
    {"role revoke", "write", "Revoke write access"},
    {"role revoke", "readwrite", "Revoke read-write access"},
    {"role revoke", "backup", "Revoke the right to fetch backups"},
    {"backup", "data-dir", "Path to the etcd data dir"},
    {"backup", "wal-dir", "Path to the etcd wal dir"},
    {"backup", "backup-dir", "Path to the backup dir"},
    {"backup", "backup-wal-dir", "Path to the backup wal dir"},
    {"backup", "with-v3", "refused: there is no v3 data"},
    {NULL, "ttl", "key time-to-live in seconds (default: 0)"},
    {NULL, "sort", "returns result in sorted order"},
    {NULL, "quorum", "require quorum for get request"},
    {NULL, "after-index", "watch after the given index (default: 0)"},
    {NULL, "roles", "List of roles to grant or revoke"},
};

static const struct opt_def globals[] = {
    {.name = "--debug", .text = "output cURL commands which can be used to reproduce the request"},
    {.name = "--no-sync", .text = "don't synchronize cluster information before sending request"},
    {.name = "--output",
     .value_name = "simple",
     .text = "output response in the given format (simple, `extended` or `json`)"},
    {.name = "--discovery-srv",
     .text = "domain name to query for SRV records describing cluster endpoints"},
    {.name = "--insecure-discovery",
     .text = "accept insecure SRV records describing cluster endpoints"},
    {.name = "--peers", .text = "DEPRECATED - \"--endpoints\" should be used instead"},
    {.name = "--endpoint", .text = "DEPRECATED - \"--endpoints\" should be used instead"},
    {.name = "--endpoints",
     .text = "a comma-delimited list of machine addresses in the cluster (default: "
             "\"http://127.0.0.1:2379,http://127.0.0.1:4001\")"},
    {.name = "--cert-file", .text = "identify HTTPS client using this SSL certificate file"},
    {.name = "--key-file", .text = "identify HTTPS client using this SSL key file"},
    {.name = "--ca-file",
     .text = "verify certificates of HTTPS-enabled servers using this CA bundle"},
    {.name = "--username",
     .text = "provide username[:password] and prompt if password is not supplied."},
    {.name = "--password-file",
     .value_name = "file",
     .text = "read the password of --username from this file"},
    {.name = "--timeout", .text = "connection timeout per request"},
    {.name = "--total-timeout", .text = "timeout for the command execution (except watch)"},
};

/* NAME is such as "get" or "user get". */
static bool is_named(const struct ctl_command *group, const struct ctl_command *c, const char *name)
{
    struct span rest = span_of(name);

    return (group == NULL || span_eq(span_cut(&rest, ' '), span_of(group->name))) &&
           span_eq(rest, span_of(c->name));
}

static struct opt_def reword_option(const struct ctl_command *group, const struct ctl_command *c,
                                    struct opt_def def)
{
    for (size_t i = 0; i < CP_COUNT(options); i++) {
        const char *command = options[i].command;

        if (strcmp(options[i].name, def.name) == 0 &&
            (command != NULL ? is_named(group, c, command) : def.kind != OPT_TIME)) {
            def.text = options[i].text;
            def.value_name = NULL;
        }
    }
    return def;
}

struct ctl_command etcdctl_help_command(const struct ctl_command *group,
                                        const struct ctl_command *c, struct opt_def defs[OPTS_MAX])
{
    struct ctl_command copy = *c;

    for (size_t i = 0; i < CP_COUNT(commands); i++) {
        if (is_named(group, c, commands[i].name)) {
            copy.text = commands[i].text;
            copy.description = commands[i].description;
            copy.examples[0] = NULL;
        }
    }
    if (c->surplus == SURPLUS_KEYS)
        copy.arguments = "<key>";
    copy.defs = defs;
    copy.defs_count = commands_own_options(c, true, NULL, defs);
    for (size_t i = 0; i < copy.defs_count; i++)
        defs[i] = reword_option(group, c, defs[i]);
    return copy;
}

size_t etcdctl_help_globals(struct opt_def defs[OPTS_MAX])
{
    for (size_t i = 0; i < CP_COUNT(globals); i++) {
        defs[i] = *commands_option_named_by(globals[i].name);
        defs[i].value_name = globals[i].value_name;
        defs[i].text = globals[i].text;
    }
    return CP_COUNT(globals);
}
