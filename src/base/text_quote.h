/* Go's quoting of strings, for messages that must read as those of etcd and etcdctl. */
#pragma once

#include "base/buf.h"

/* Appends `s` in double quotes, as strconv.Quote and %q do. */
void text_quote(struct buf *out, struct span s);
/* Whether `text` is UTF-8 and has nothing that controls a terminal, so that it needs no quoting. */
bool text_can_be_shown(struct span text);
