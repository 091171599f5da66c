/* dump_recent: writes the changes of the last hour (data/store/history/past.h) as lines, so that a
 * member can keep them over a restart. load_recent.h reads them.
 *
 *   {"recent":…,"cluster":"…","bytes":…,"oldest":…,"time":…,"accounts":…,"refresh":…}
 *       the store's index, the cluster's founding id, and the fields of struct past_rule
 *   {"whole":"/app","oldest":…}   each rule that has dropped nothing, which a snapshot does not say
 *   {"hole":…}, {"change":…}, …   as after a rule in a snapshot: dump_past.h */
#pragma once

#include "data/codec/dump_past.h"

/* Appends the first lines, and prepares D, whose dump_past_line gives the rest. V must stay pinned.
 * Returns false, and does nothing, if V has no recent past. */
bool dump_recent_begin(struct dump_past *d, struct buf *b, const struct version *v,
                       uint64_t founding_id);
