/* The command line of pull, checked. */
#pragma once

#include "cli/pull/delivery_settings.h"
#include "cli/pull/recipe.h"

struct pull_settings {
    const char *key, *dest;
    const char *report; /* or NULL */
    bool prints, watch;
    int64_t interval_ms;
    struct recipe recipe;
    struct delivery_settings delivery;
};

/* `out` is zeroed, and borrows from `o`. Finish its recipe in any case. */
int pull_settings_read(const struct opts *o, struct pull_settings *out,
                       struct err *e) CP_MUST_CHECK;
