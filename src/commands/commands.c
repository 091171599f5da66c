/* commands: see commands.h. */
#include "commands/commands.h"
#include "cli/admin/commands.h"
#include "cli/copy/commands.h"
#include "cli/history/commands.h"
#include "cli/init/commands.h"
#include "cli/keys/commands.h"
#include "cli/lock/commands.h"
#include "cli/manage/commands.h"
#include "cli/register/commands.h"
#include "cli/watch/commands.h"
#include "deliver/pull/commands.h"
#include "deliver/push/commands.h"
#include "deliver/render/commands.h"
#include "deliver/rollout/commands.h"
#include "deliver/run/commands.h"

#include <string.h>

/* The everyday ones first. A feature without a heading belongs to the one above. */
static const struct {
    const struct ctl_command *commands;
    const char *heading;
} features[] = {
    {keys_commands, "read and change keys"},
    {push_commands, "deliver configuration"},
    {pull_commands, NULL},
    {render_commands, NULL},
    {run_commands, NULL},
    {rollout_commands, NULL},
    {history_commands, "look back and undo"},
    {watch_commands, "react and coordinate"},
    {lock_commands, NULL},
    {register_commands, NULL},
    {init_commands, "manage the cluster and its accounts"},
    {manage_commands, NULL},
    {copy_commands, "copy between servers"},
    {admin_commands, "work on a data directory"},
};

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
    {.name = "password-file",
     .kind = OPT_TEXT,
     .value_name = "file",
     .text = "read the password of --username from this file"},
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

const struct opt_def *commands_option_named_by(const char *word)
{
    return word[0] == '-' ? opts_named_by(commands_options, commands_options_count, word) : NULL;
}

const struct ctl_command *commands_at(const struct ctl_command *group, size_t n)
{
    if (group != NULL)
        return group->subs[n].name != NULL ? &group->subs[n] : NULL;
    for (size_t i = 0; i < CP_COUNT(features); i++) {
        for (const struct ctl_command *c = features[i].commands; c->name != NULL; c++) {
            if (n-- == 0)
                return c;
        }
    }
    return NULL;
}

const struct ctl_command *commands_find(const struct ctl_command *group, const char *name)
{
    for (size_t i = 0;; i++) {
        const struct ctl_command *c = commands_at(group, i);

        if (c == NULL || strcmp(c->name, name) == 0)
            return c;
    }
}

const char *commands_heading(const struct ctl_command *c)
{
    for (size_t i = 0; i < CP_COUNT(features); i++) {
        if (features[i].commands == c)
            return features[i].heading;
    }
    return NULL;
}
