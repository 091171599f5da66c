/* Which words are the client's. */
#include "base/check.h"
#include "commands/ctl.h"
#include "test.h"

static const struct {
    const char *words[8];
    bool ours;
} rows[] = {
    {{"get", "/k"}, true},
    {{"exec-watch"}, true},
    {{"auth", "enable"}, true},
    {{"--endpoints", "http://h:1", "get", "/k"}, true},
    {{"--endpoints=http://h:1", "get"}, true},
    {{"-endpoints", "http://h:1", "ls"}, true},
    {{"-C", "http://h:1", "--debug", "-o", "json", "set", "k", "v"}, true},
    {{"--no-sync", "--timeout", "1s", "mk"}, true},
    {{"--debug=true", "--", "rm", "k"}, true},
    {{"--endpoints", "http://h:1", "nosuch"}, true}, /* who is to say that there is none */
    {{"--endpoints", "http://h:1", "help"}, true},
    {{"help", "get"}, true},
    {{"h", "member"}, true},
    {{"--host", "h", "--port=1", "get", "/k"}, true},
    {{"--address", "h:1", "ls"}, true},
    {{"--address", "h:1"}, false},
    {{"--address", "h:1", "--name", "get"}, false},
    {{"--address", "h:1", "nosuch"}, false},
    {{NULL}, false},
    {{"help"}, false},
    {{"help", "serve"}, false},
    {{"serve"}, false},
    {{"nosuch"}, false},
    {{"--version"}, false},
    {{"--name", "get"}, false},
    {{"--data-dir", "x", "get"}, false},
    {{"--debug"}, false},
    {{"--endpoints"}, false},
    {{"--endpoints", "get"}, false}, /* the value, not the command */
    {{"--cert-file", "a", "--key-file", "b"}, false},
    {{"-"}, false},
    {{"--json", "get"}, true},
    {{"--format", "json", "--debug", "get"}, true},
    {{"--json", "--data-dir", "backup"}, false},
    {{"--json"}, false},
    {{"-v", "get"}, false},
};

static bool is_for_server(struct span name)
{
    return span_eq(name, SPAN("name")) || span_eq(name, SPAN("data-dir"));
}

TEST(claims, .times = CP_COUNT(rows))
{
    char *argv[10] = {(char *)(uintptr_t) "copse"};
    int argc = 1;

    for (; argc < 9 && rows[_i].words[argc - 1] != NULL; argc++)
        argv[argc] = (char *)(uintptr_t)rows[_i].words[argc - 1];
    ck_assert_msg(ctl_claims(argc, argv, is_for_server) == rows[_i].ours, "row %d: %s", _i,
                  argv[1]);
}

TEST(knows_commands_only)
{
    ck_assert(ctl_knows("get"));
    ck_assert(ctl_knows("cluster-health"));
    ck_assert(!ctl_knows("help"));
    ck_assert(!ctl_knows("ge"));
    ck_assert(!ctl_knows(""));
}
