/* The name of this machine in place of {host}, so that many machines can share one setting. */
#pragma once

#include "base/buf.h"

#define HOST_NAME_MARK "{host}"

/* Appends `given`, or if that is NULL the host name up to its first dot. Returns false if the name
 * is malformed, or is localhost. */
bool host_name_find(const char *given, struct buf *name);
/* Appends `text`, with `name` in place of each {host}. */
void host_name_fill(struct span text, struct span name, struct buf *out);
