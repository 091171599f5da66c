/* The keys that copse keeps for itself: the hidden keys of jobs, the mark of a lock with slots, and
 * the record of commits. They are no data, so counts, diffs, deliveries and objects of JSON leave
 * them out, and a rollback does not report them. Whoever names one, or lists hidden keys, gets it.
 * Pure. */
#pragma once

#include "base/proto/commit_keys.h"
#include "base/proto/queue_names.h"

#define OWN_KEYS_SLOTS_MARK "_copse-slots"

/* Whether an entry of a directory is such a key. All that is below it is one too. */
static inline bool own_keys_has_name(struct span name, bool is_dir, bool is_in_root)
{
    if (is_in_root && span_eq(name, span_from(SPAN(COMMIT_KEYS), 1)))
        return true;
    return !is_dir && (queue_is_hidden_name(name) || span_eq(name, SPAN(OWN_KEYS_SLOTS_MARK)));
}

/* The same for a clean key that was found in the tree of `top`. The root is "" or "/". */
bool own_keys_has(struct span top, struct span key, bool is_dir);
