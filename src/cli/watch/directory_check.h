/* directory_check: warns of a watch that would show nothing because its key is a directory. It asks
 * on a thread and a connection of its own, so it can neither delay nor fail the watch. */
#pragma once

#include "cli/watch/watch.h"

struct directory_check;

/* Returns NULL if W needs no check, or if none can be started. Borrows the key of W. */
struct directory_check *directory_check_start(const struct session *s, const struct waiter *w);
/* Does not wait for the server. NULL is fine. */
void directory_check_end(struct directory_check *c);
