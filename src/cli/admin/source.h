/* source: what restore, verify and backup read: a snapshot file, or a data directory of copse or of
 * etcd. */
#pragma once

#include "base/err.h"
#include "base/progress_line.h"
#include "data/codec/load.h"
#include "storage/disk/snapfile.h"

enum source_kind { SOURCE_FILE, SOURCE_COPSE, SOURCE_ETCD };

struct source {
    const char *command; /* "restore", for messages */
    const char *path;
    const char *wal_dir; /* NULL: the log is within PATH */
    bool salvage;        /* --salvage */
    struct progress_line *line;
};

/* What there is at PATH. Refuses what cannot be opened, and --salvage where it means nothing. */
int source_find(const struct source *s, enum source_kind *kind, struct err *e) CP_MUST_CHECK;
/* Reads a directory of etcd, with notes and progress on standard error and, if SUMMARY, two lines
 * on standard output about what is in it. load_result_fini. */
int source_read_etcd(const struct source *s, bool summary, struct load_result *out,
                     struct err *e) CP_MUST_CHECK;
/* As snapshot_file_check. ID and LINE, which shows the progress, may be NULL. */
int source_check_snapshot(const char *path, const struct snapfile_id *id, struct progress_line *line,
                          struct load_result *out, uint64_t *bytes, struct err *e) CP_MUST_CHECK;
