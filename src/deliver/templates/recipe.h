/* The options that say which keys pull or run reads, and how they become content. */
#pragma once

#include "base/err.h"
#include "base/proto/limits.h"
#include "client/common/opts.h"

/* One watch must cover the layers, KEY and a template. */
#define RECIPE_LAYERS_MAX (LIMIT_WATCH_KEYS - 2)

/* Follows an error such as that of jq, which a report may carry to another machine. */
#define RECIPE_OUTPUT_HINT "; its output is on standard error, or in the machine's log"

/* clang-format off */
#define RECIPE_LAYER_OPTIONS                                                                       \
    {"typed", NULL, OPT_BOOL, NULL,                                                                \
     "read .json, .yaml, .yml and .env values as documents, and keep types", NULL},                \
    {"layer", NULL, OPT_LIST, "[name=]key", "merge this key over <key>; later layers win", NULL},  \
    {"live", NULL, OPT_LIST, "name=key",                                                           \
     "a layer that changes by itself, such as registered services", NULL},                         \
    {"optional", NULL, OPT_LIST, "key", "this layer may be missing or empty", NULL},               \
    {"decrypt", NULL, OPT_TEXT, "command",                                                         \
     "pass .age values and armored strings through this command", NULL},                           \
    {"upcase", NULL, OPT_BOOL, NULL, "write the names of variables in capitals", NULL}
/* Those that the help lists under WHAT TO MAKE. */
#define RECIPE_STEP "format typed decrypt upcase template render allow-empty"
#define RECIPE_OPTIONS                                                                             \
    {"format", NULL, OPT_TEXT, "format", "write the keys as one file: json or env", NULL},         \
    RECIPE_LAYER_OPTIONS,                                                                          \
    {"template", NULL, OPT_TEXT, "key",                                                            \
     "render this .j2 or .jq value, or a directory of them; implies --typed", NULL},               \
    {"render", NULL, OPT_TEXT, "command",                                                          \
     "write the output of this command, which reads the keys as JSON", NULL},                      \
    {"allow-empty", NULL, OPT_BOOL, NULL,                                                          \
     "accept a directory without values, and an empty rendering", NULL}
#define RECIPE_RUN_OPTIONS                                                                         \
    RECIPE_LAYER_OPTIONS,                                                                          \
    {"command-timeout", NULL, OPT_TIME, "time", "time limit for --decrypt; 0 means none", "60"},   \
    {"allow-empty", NULL, OPT_BOOL, NULL, "accept a directory without values", NULL}
/* clang-format on */

struct recipe_layer {
    size_t input;     /* its position in the keys */
    struct span name; /* to put it under; or empty */
    bool is_live, is_optional;
};

struct recipe {
    /* The inputs: clean keys, each once. The first is KEY of the command. */
    char *keys[LIMIT_WATCH_KEYS];
    bool is_live[LIMIT_WATCH_KEYS]; /* only --live names it */
    size_t count;

    struct recipe_layer layers[RECIPE_LAYERS_MAX + 1]; /* KEY, then --layer, then --live */
    size_t layers_count;
    bool has_template;
    size_t template; /* its position in the keys */
    const char *template_as_given;

    enum { RECIPE_FILES, RECIPE_JSON, RECIPE_ENV } format; /* templates and --render read JSON */
    /* Untyped is the default; --typed=false says that strings are meant. */
    enum { RECIPE_UNTYPED, RECIPE_STRINGS, RECIPE_TYPED } typing;
    const char *render;  /* or NULL */
    const char *decrypt; /* or NULL */
    bool prints, upcase, allow_empty;
    bool hides_secrets;  /* `decrypt` is never run, and each secret becomes a placeholder */
    bool reports_output; /* of templates and --render, never of --decrypt */
    int64_t command_timeout_ms;
};

/* `out` borrows from `o`. `prints` means that the result goes to standard output. Call recipe_fini
 * in any case. */
int recipe_read(const struct opts *o, const char *key, bool prints, struct recipe *out,
                struct err *e) CP_MUST_CHECK;
/* The same for run, whose format is that of variables. */
int recipe_read_run(const struct opts *o, const char *key, struct recipe *out,
                    struct err *e) CP_MUST_CHECK;
void recipe_fini(struct recipe *recipe);
