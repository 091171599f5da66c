/* Turns the removal of a directory into an event for each of its keys. */
#pragma once

#include "cli/watch/watch.h"

/* Whether `e`, the removal of a directory, takes the watched key or a part of it. */
bool removed_keys_concern(const struct waiter *w, const struct event_reply *e);
/* Queues an event for each key that goes with `e`, which is the removal of a directory. If their
 * names are not known, the directory stands in for them, unless it is known to have had none. */
void removed_keys_queue(struct session *s, struct waiter *w, const struct event_reply *e);
