#include "cli/manage/commands.h"

#define GENERATE                                                                                   \
    {.name = "generate", .kind = OPT_BOOL, .text = "make a random password, and print it once"}
#define ROLES            {.name = "roles", .kind = OPT_LIST, .text = "List of roles to grant or revoke"}
#define DIRS(name, text) {name, NULL, OPT_LIST, "dir", text "; may be repeated", NULL}
#define READ             DIRS("read", "let the user read this directory")
#define WRITE            DIRS("write", "let the user read and write this directory")
#define BACKUP           {.name = "backup", .kind = OPT_BOOL, .text = "let the user fetch backups"}

static const struct opt_def user_add_defs[] = {READ, WRITE, BACKUP, GENERATE};
static const struct opt_def user_grant_defs[] = {ROLES, READ, WRITE, BACKUP};
static const struct opt_def passwd_defs[] = {GENERATE};
static const struct opt_def roles_defs[] = {ROLES};
static const struct opt_def grant_defs[] = {
    {.name = "path", .kind = OPT_TEXT, .text = "Path granted for the role to access"},
    {.name = "read", .kind = OPT_BOOL, .text = "Grant read-only access"},
    {.name = "write", .kind = OPT_BOOL, .text = "Grant write-only access"},
    {.name = "readwrite", .alias = "rw", .kind = OPT_BOOL, .text = "Grant read-write access"},
    {.name = "backup", .kind = OPT_BOOL, .text = "Grant the right to fetch backups; takes no path"},
};
static const struct opt_def revoke_defs[] = {
    {.name = "path", .kind = OPT_TEXT, .text = "Path revoked for the role to access"},
    {.name = "read", .kind = OPT_BOOL, .text = "Revoke read access"},
    {.name = "write", .kind = OPT_BOOL, .text = "Revoke write access"},
    {.name = "readwrite", .alias = "rw", .kind = OPT_BOOL, .text = "Revoke read-write access"},
    {.name = "backup", .kind = OPT_BOOL, .text = "Revoke the right to fetch backups"},
};
static const struct opt_def health_defs[] = {
    {.name = "forever",
     .alias = "f",
     .kind = OPT_BOOL,
     .text = "forever check the health every 10 second until CTRL+C"},
};
static const struct opt_def alive_defs[] = {
    {.name = "url-file",
     .kind = OPT_TEXT,
     .value_name = "file",
     .text = "ask the server that has written its URL into this file, if there is one"},
};

static const struct ctl_command member_subs[] = {
    {"list", "enumerate existing cluster members", " ", .run = member_list_run},
    {"add", "add a new member to the etcd cluster", "<name> <peerURL>", .takes = 2,
     .run = member_add_run, .is_no_transaction = true},
    {"remove", "remove an existing member from the etcd cluster", "<memberID>",
     "Give the ID or the name of the member.", .takes = 1, .run = member_remove_run,
     .is_no_transaction = true},
    {"update", "update an existing member in the etcd cluster", "<memberID> <peerURLs>",
     "Give the ID or the name of the member.", .takes = 2, .run = member_update_run,
     .is_no_transaction = true},
    {0},
};
static const struct ctl_command user_subs[] = {
    {"add", "add a new user for the etcd cluster", "<user>", DEFS(user_add_defs), .takes = 1,
     .run = user_add_run, .is_no_transaction = true},
    {"get", "get details for a user", "<user>", .takes = 1, .run = account_show_run},
    {"list", "list all current users", " ", .run = account_show_run},
    {"remove", "remove a user for the etcd cluster", "<user>", .takes = 1,
     .run = account_remove_run, .is_no_transaction = true},
    {"grant", "grant roles to an etcd user", "<user>", DEFS(user_grant_defs), .takes = 1,
     .run = user_roles_run, .is_no_transaction = true},
    {"revoke", "revoke roles for an etcd user", "<user>", DEFS(roles_defs), .takes = 1,
     .run = user_roles_run, .is_no_transaction = true},
    {"passwd", "change password for a user", "<user>", DEFS(passwd_defs), .takes = 1,
     .run = user_password_run, .is_no_transaction = true},
    {0},
};
static const struct ctl_command role_subs[] = {
    {"add", "add a new role for the etcd cluster", "<role>", .takes = 1, .run = role_add_run,
     .is_no_transaction = true},
    {"get", "get details for a role", "<role>", .takes = 1, .run = account_show_run},
    {"list", "list all roles", " ", .run = account_show_run},
    {"remove", "remove a role from the etcd cluster", "<role>", .takes = 1,
     .run = account_remove_run, .is_no_transaction = true},
    {"grant", "grant path matches to an etcd role", "<role>", DEFS(grant_defs), .takes = 1,
     .run = role_paths_run, .is_no_transaction = true},
    {"revoke", "revoke path matches for an etcd role", "<role>", DEFS(revoke_defs), .takes = 1,
     .run = role_paths_run, .is_no_transaction = true},
    {0},
};
static const struct ctl_command auth_subs[] = {
    {"enable", "enable auth access controls", " ", .run = auth_switch_run,
     .is_no_transaction = true},
    {"disable", "disable auth access controls", " ", .run = auth_switch_run,
     .is_no_transaction = true},
    {0},
};

const struct ctl_command manage_commands[] = {
    {"status", "show the members, and what needs action", " ",
     "The exit status is 0 if all is well, 5 if not, and 2 if no member answers.",
     .run = status_run},
    {"cluster-health", "check the health of the etcd cluster", " ", DEFS(health_defs),
     .surplus = SURPLUS_IGNORED, .run = health_run},
    {"alive", "check that a server responds, even without a leader", " ",
     "It needs no password and no certificate. The exit status is 0 or 1.", DEFS(alive_defs),
     .run = alive_run},
    {"member", "manage members: list, add, remove, update", "[arguments...]", .subs = member_subs},
    {"user", "manage users: add, get, list, remove, grant, revoke, passwd", "[arguments...]",
     .subs = user_subs},
    {"role", "manage roles: add, get, list, remove, grant, revoke", "[arguments...]",
     .subs = role_subs},
    {"auth", "turn accounts on or off", "[arguments...]", .subs = auth_subs},
    {0},
};
