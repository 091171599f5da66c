/* Keeps two runs from writing the same unfinished backup, also on SMB and NFS.
 *
 * A lock belongs to a file, but runs find each other by its name. So only the holder of the lock
 * may remove or rename the file, and a lock counts only if the name still means the locked file. */
#pragma once

#include "base/err.h"

#include <stdbool.h>

/* Returns a new, private and locked file for writing, or an error. It replaces a file that an
 * interrupted run has left. */
int part_lock_create_file(const char *path, struct err *e) CP_MUST_CHECK;
/* Locks the directory `path`, which need not exist, by the file `lock`. That must lie outside,
 * because SMB cannot rename a directory with an open file. Returns a descriptor, or an error. */
int part_lock_directory(const char *path, const char *lock, struct err *e) CP_MUST_CHECK;
/* Returns an error if `path` no longer names the open file. */
int part_lock_check(int fd, const char *path, struct err *e) CP_MUST_CHECK;
/* Removes `path` if it still names the open file, and closes that. */
void part_lock_release(int fd, const char *path);
