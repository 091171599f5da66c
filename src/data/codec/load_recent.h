/* load_recent: reads the lines of dump_recent.h into a store that is fresh from a snapshot. It
 * takes only the changes up to the snapshot's index, because applying the log brings back the rest.
 */
#pragma once

#include "data/store/store.h"

struct load_recent;

/* Nobody may read S before load_recent_finish. */
struct load_recent *load_recent_new(struct store *s, uint64_t founding_id);
/* Takes the next BYTES, which may end within a line. Returns false if it needs no more. */
bool load_recent_feed(struct load_recent *r, struct span bytes);
/* Gives the store its recent changes, and frees R. The store gets none if they belong to another
 * founding, or do not lead up to the snapshot. Returns false only if the lines are malformed. */
bool load_recent_finish(struct load_recent *r);
/* Frees R, and gives the store no changes. */
void load_recent_free(struct load_recent *r);
