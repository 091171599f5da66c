/* test_etcd: the cases of this folder, one a file. */
#pragma once

#include "storage/etcd/read_dir.h"

#include <check.h>

TCase *log_case(void);
TCase *snapshot_case(void);
TCase *replay_case(void);

/* Notes go to *ctx, a struct buf, one a line. */
void take_note(void *ctx, const char *text);
