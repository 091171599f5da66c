/* What one pull says of itself: {"key":"/web","index":57,"error":""}. pull writes it, rollout reads
 * it. */
#pragma once

#include "base/err.h"
#include "cli/common/reply.h"
#include "cli/common/session.h"

struct report {
    const char *key;
    uint64_t index;    /* of the last successful round, or 0 */
    const char *error; /* "" after a successful round */
};

/* Stores the report at `key` unless it is there. `last` remembers what was stored, from call to
 * call. */
int report_store(struct session *s, const char *key, const struct report *report, struct buf *last,
                 struct err *e) CP_MUST_CHECK;
