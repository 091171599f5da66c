/* Writes small files that survive a crash. `dir` and `path` are as for openat. */
#pragma once

#include "base/err.h"
#include "base/span.h"

#include <fcntl.h>

/* Creates or replaces `path` in one step, by way of PATH.new, and syncs its directory. The file is
 * whole at any time. The umask applies to `mode`. */
int durable_file_replace(int dir, const char *path, struct span bytes, mode_t mode,
                         struct err *e) CP_MUST_CHECK;
/* Both names are in one directory. If only its sync fails, the file has the new name. */
int durable_file_rename(int dir, const char *from, const char *to, struct err *e) CP_MUST_CHECK;
/* Returns -EEXIST if something has that name already. The umask applies to `mode`. */
int durable_file_make_directory(int dir, const char *path, mode_t mode,
                                struct err *e) CP_MUST_CHECK;
/* A file that is missing already is fine. */
int durable_file_remove(int dir, const char *path, struct err *e) CP_MUST_CHECK;
/* Syncs the directory that contains `path`. Returns 0 or -errno. A file system that cannot do that
 * returns -EINVAL, which the functions above accept, but a server must not for its data. */
int durable_file_sync_parent(int dir, const char *path) CP_MUST_CHECK;
/* Syncs `fd`, and closes it in any case. Returns 0 or -errno. */
int durable_file_close(int fd) CP_MUST_CHECK;
