/* Writes files that survive a crash. All functions return 0 or -errno. */
#pragma once

#include "base/check.h"
#include "base/span.h"

/* Writes all of `bytes`, without a sync. */
int durable_file_write(int fd, struct span bytes) CP_MUST_CHECK;
/* Syncs `fd`, and closes it in any case. */
int durable_file_close(int fd) CP_MUST_CHECK;
/* Replaces `path` in one step, by way of PATH.new. `dir` is as for openat. A crash may bring the
 * old content back until the caller has synced the directory. */
int durable_file_replace(int dir, const char *path, struct span bytes) CP_MUST_CHECK;
