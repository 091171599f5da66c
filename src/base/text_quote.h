/* Go's quoting of strings, for messages that must read as those of etcd and etcdctl. */
#pragma once

#include "base/buf.h"

/* Appends `s` in double quotes, as strconv.Quote and %q do. */
void text_quote(struct buf *out, struct span s);
