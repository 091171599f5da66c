/* log_entries: the entries of a log, as they stand at its end: what a later record replaced is
 * gone. */
#pragma once

#include "cluster/consensus/log_entry.h"
#include "cluster/recovery/log_after_snapshot.h"

#include <stddef.h>

/* What the log holds, gathered while it is read. */
struct log_entries {
    struct log_after_snapshot end;
    struct log_entry *entries; /* those behind the snapshot */
    size_t n;
    int64_t last_stamp_ns, wall_offset_ns; /* of the snapshot, until log_entries_read_time */
};

/* Refuses what this program does not know, before anything is applied. */
int log_entries_add(struct log_entries *r, const struct wal_record *rec,
                    struct err *err) CP_MUST_CHECK;
/* Appends ENTRY, and takes its payload. */
void log_entries_push(struct log_entries *r, struct log_entry entry);
/* Drops all but the first KEEP entries. */
void log_entries_cut(struct log_entries *r, size_t keep);
/* Takes the newest stamp and the last correction of the clock from the entries. Call it after the
 * last cut, because a replaced entry may come from a leader whose clock was wrong. */
void log_entries_read_time(struct log_entries *r);
/* Frees the entries. */
void log_entries_fini(struct log_entries *r);
