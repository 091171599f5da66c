/* etcd_dir: tells the data directories of etcd from those of copse. */
#pragma once

#include "base/err.h"

#include <stdbool.h>

/* Is PATH a data directory of etcd 2.x or 3.x, or a backup of one? WAL: where its log is; NULL:
 * within PATH. Reads only. */
bool etcd_dir_is(const char *path, const char *wal);
/* 0, or ERR_FOREIGN for one of etcd's, with the way to bring its data over. */
int etcd_dir_refuse(const char *path, struct err *e) CP_MUST_CHECK;
/* Returns ERR_USAGE if WAL, the value of --wal-dir, holds a log of etcd. WAL may be empty. */
int etcd_dir_refuse_log(const char *wal, struct err *e) CP_MUST_CHECK;
/* One line of the log when DATA_DIR is about to be made, and NAME.etcd with data is beside it. */
void etcd_dir_warn_beside(const char *data_dir, const char *name);
