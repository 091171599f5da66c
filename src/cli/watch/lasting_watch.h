/* The stream of a watch that lasts: all changes come over one connection.
 *
 * Unless the names of the keys are saved, the first stream begins with the state, from which the
 * watcher learns them. If it is to begin in the past, a second stream then has the changes. Any
 * later state stands for a gap. It counts only once it is whole, and then its difference to the
 * known keys is queued. Under the name etcdctl, no names are kept. */
#pragma once

#include "cli/watch/watch.h"

/* Returns 0 with a stream that is not open if only classic waits are left. */
int lasting_watch_open(struct session *s, struct waiter *w, struct fail *f) CP_MUST_CHECK;
/* Reads the next change. `out` has no node after a `sync` line or a state. `too_old` means that the
 * event history does not reach back to --after-index. */
int lasting_watch_read(struct session *s, struct waiter *w, struct event_reply *out, bool *too_old,
                       struct fail *f) CP_MUST_CHECK;
/* Queues an event of the watched key, which stands for all changes up to `index` that are lost. */
void lasting_watch_queue_gap(struct waiter *w, const char *action, uint64_t index);
