/* Splits a command line as Go's flag package does: one or two dashes, `--name=value` or
 * `--name value`. The caller knows the flags, and words the errors. */
#pragma once

#include "base/span.h"

enum flags_kind { FLAGS_FLAG, FLAGS_DASHES /* the first "--" */, FLAGS_ARGUMENT };

/* Begin with `next` and `end`. All strings are borrowed from these words. */
struct flags {
    char **next, **end;
    bool only_arguments; /* from here on; set by "--" or by the caller */

    /* The current word. */
    enum flags_kind kind;
    const char *word;
    struct span name;
    const char *value; /* after "=", or NULL */
};

/* Goes to the next word. Returns false if there is none. */
bool flags_next(struct flags *f);
/* For a flag that needs a value: without "=" it is the next word. Returns false if it is missing.
 */
bool flags_take_value(struct flags *f);

/* Returns "true" or "false" for the other words that a settings file may have for them, such as yes
 * and off. Returns any other `value` as it is. */
const char *flags_plain_bool(const char *value);
