/* The variables that stand for the global options. */
#include "base/env.h"
#include "client/session/session_priv.h"

#include <stdio.h>

const char *session_variable(const char *name)
{
    static const char *const prefixes[] = {"COPSE_", "ETCDCTL_"};
    const char *text = "";

    for (size_t i = 0; i < CP_COUNT(prefixes) && text[0] == '\0'; i++) {
        char whole[64];

        snprintf(whole, sizeof(whole), "%s%s", prefixes[i], name);
        text = env_text(whole);
    }
    return text;
}

const char *session_option_or_variable(const struct session *s, const char *option,
                                       const char *name)
{
    const char *text = opts_text(s->global, option);

    return text[0] != '\0' ? text : session_variable(name);
}

bool session_option_beats(const char *name)
{
    char own[64];

    snprintf(own, sizeof(own), "COPSE_%s", name);
    return env_text(own)[0] != '\0';
}
