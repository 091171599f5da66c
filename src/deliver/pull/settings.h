/* The options of pull, checked. */
#pragma once

#include "deliver/destination/delivery_settings.h"
#include "deliver/machine/machine.h"
#include "deliver/templates/recipe.h"

struct pull_settings {
    const char *dest;
    const char *report, *health; /* or NULL */
    const char *template;        /* for the report, with {host} left in; or NULL */
    struct buf lock, holder;     /* its clean key and its value, with a NUL; empty without --lock */
    struct buf source;           /* for `delivery` */
    struct buf at;               /* as the server takes it; empty: now */
    bool prints, is_dry_run, shows_closed, reports_output;
    struct machine_rules rules;
    struct recipe recipe;
    struct delivery_settings delivery;
};

/* `out` is zeroed, and borrows from `o`. Prints why it fails. Finish it in any case. */
enum exit_status pull_settings_read(const struct opts *o, struct pull_settings *out) CP_MUST_CHECK;
void pull_settings_fini(struct pull_settings *settings);

/* Refuses an empty text, too long a time, and the first option of a pair without the second. */
int pull_settings_check_options(const struct opts *o, const char *const needs[][2], size_t count,
                                struct err *e) CP_MUST_CHECK;
