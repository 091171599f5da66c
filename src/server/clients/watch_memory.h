/* watch_memory: counts what each watch keeps for itself, so that all together stay within their
 * share. The hub bounds the events that they share (data/watch/hub.h). Worker's thread only.
 *
 *   paths    a watch with many or deep paths counts as several watches
 *   state    each client gets its own text of the state. After a burst, all may need one at once,
 *            so they take turns
 *   stalled  the lines of clients that do not read. Beyond the share, they are disconnected */
#pragma once

#include "server/clients/worker.h"

/* One watch's part of the sums. Starts zeroed, and must be counted down to 0 at the end. */
struct watch_memory {
    size_t path_bytes, state_bytes, stalled_bytes;
};

/* Each of these sets the part of M to BYTES. */

/* Returns true if the watch now counts for more than before. */
bool watch_memory_count_paths(struct watch_memory *m, struct worker *w, size_t bytes);
void watch_memory_count_state(struct watch_memory *m, struct worker *w, size_t bytes);
/* Returns what all stalled watchers keep together. */
size_t watch_memory_count_stalled(struct watch_memory *m, struct worker *w, size_t bytes);

/* One worker's part of the watchers' share. */
size_t watch_memory_of_worker(const struct worker *w);
