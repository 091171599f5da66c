/* A point in the past, as users write it: an index, a local or RFC 3339 time, or an age. */
#pragma once

#include "cli/common/session.h"

#define WHEN_OPTION(option, purpose)                                                               \
    {.name = (option),                                                                             \
     .kind = OPT_TEXT,                                                                             \
     .value_name = "when",                                                                         \
     .text = purpose ": an index, a time (2026-03-02 14:00) or an age (2h)"}

/* Reads an age above zero, such as 90d, 2w, 1d12h or 30m. */
bool when_age(const char *text, int64_t *age_ns);
/* Appends TEXT as the server takes it: an index, or an RFC 3339 time. False if it is invalid. */
bool when_read(const char *text, int64_t now_ns, struct buf *out);
/* The same for an option. Appends nothing if it is absent, and prints why it is invalid. */
enum exit_status when_option(const struct opts *o, const char *name, struct buf *out) CP_MUST_CHECK;
