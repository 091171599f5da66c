#pragma once

#include "storage/etcd/read_dir.h"
#include "test.h"

/* Notes go to *ctx, a struct buf, one a line. */
void take_note(void *ctx, const char *text);
