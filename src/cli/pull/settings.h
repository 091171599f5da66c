/* The command line of pull, checked. */
#pragma once

#include "cli/common/opts.h"
#include "cli/pull/files.h"

struct pull_settings {
    const char *key, *dest;
    enum { PULL_FILES, PULL_JSON, PULL_ENV } format; /* --render reads JSON */
    const char *render, *check, *reload, *report;    /* or NULL */
    bool prints, watch, upcase, allow_empty;
    int64_t interval_ms, command_timeout_ms;
    struct files_access access;
};

/* `out` borrows from `o`. */
int pull_settings_read(const struct opts *o, struct pull_settings *out,
                       struct err *e) CP_MUST_CHECK;
/* Reads an option that is a number of seconds, or a duration such as 500ms. 0 if it is absent. */
int pull_settings_time(const struct opts *o, const char *name, int64_t *ms,
                       struct err *e) CP_MUST_CHECK;
