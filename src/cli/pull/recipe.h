/* The options that say which keys pull or run reads, and how they become content. */
#pragma once

#include "base/err.h"
#include "cli/common/opts.h"

/* clang-format off */
#define RECIPE_OPTIONS                                                                             \
    {"format", NULL, OPT_TEXT, "format", "write one file: json or env", NULL},                     \
    {"upcase", NULL, OPT_BOOL, NULL, "write the names of variables in capitals", NULL},            \
    {"render", NULL, OPT_TEXT, "command",                                                          \
     "write the output of this command, which reads the keys as JSON", NULL},                      \
    {"allow-empty", NULL, OPT_BOOL, NULL,                                                          \
     "accept a directory without values, and an empty rendering", NULL}
#define RECIPE_RUN_OPTIONS                                                                         \
    {"upcase", NULL, OPT_BOOL, NULL, "write the names of variables in capitals", NULL},            \
    {"allow-empty", NULL, OPT_BOOL, NULL, "accept a directory without values", NULL}
/* clang-format on */

struct recipe {
    /* The inputs: clean keys, each once. The first is KEY of the command. */
    char **keys;
    bool *is_live;
    size_t count;

    enum { RECIPE_FILES, RECIPE_JSON, RECIPE_ENV } format; /* --render reads JSON */
    const char *render;                                    /* or NULL */
    const char *decrypt;                                   /* or NULL */
    bool upcase, allow_empty;
    int64_t command_timeout_ms;
};

/* `out` borrows from `o`. `prints` means that the result goes to standard output. Call recipe_fini
 * in any case. */
int recipe_read(const struct opts *o, const char *key, bool prints, struct recipe *out,
                struct err *e) CP_MUST_CHECK;
void recipe_fini(struct recipe *recipe);
