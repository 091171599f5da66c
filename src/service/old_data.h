/* Moves a member's data into a directory old-DATE, which copse ignores. A write-ahead log on
 * another disk stays there, in old-DATE-wal, and the link in the old data follows it. */
#pragma once

#include "base/buf.h"
#include "base/err.h"

/* For both functions, WAL_DIR is NULL unless the log is kept apart. */

/* Checks that the directories are those of the settings, and can be changed. */
int old_data_check(const char *data_dir, const char *wal_dir, struct err *e) CP_MUST_CHECK;
/* Prints where the data has gone, and sets *HAS_MOVED if there was any. All is on disk after it.
 * Finishes the work of a call that was interrupted. If a member's data has moved, appends a shell
 * command that moves it back to UNDO, unless that is NULL. */
int old_data_set_aside(const char *data_dir, const char *wal_dir, bool *has_moved, struct buf *undo,
                       struct err *e) CP_MUST_CHECK;
/* Renames FROM, replaces nothing, and syncs both directories. The paths are absolute. */
int old_data_move(const char *from, const char *to, struct err *e) CP_MUST_CHECK;
/* The same for each regular file in the directory FROM, into the directory TO. */
int old_data_move_files(const char *from, const char *to, struct err *e) CP_MUST_CHECK;
