/* The line by which an operator compares copies of a cluster's data, such as members and backups:
 *
 *   last write 00000007-000000005012 at 2026-03-02 14:00 UTC, with 1200 keys
 *
 * The value is the term and the entry, in that order and padded, so the newer copy sorts last. */
#pragma once

#include "cli/admin/copy_datadir.h"

struct last_write {
    uint64_t term, entry;
    bool has_contents; /* otherwise the rest is unknown */
    uint64_t keys;
    int64_t wall_ns;
    int64_t founded_ns; /* or 0, once a snapshot has replaced the first entries */
};

struct last_write last_write_of_backup(const struct load_result *backup);
/* Fills in the contents from a member's directories. That takes as much memory as its server, so
 * call it only if that is stopped. */
int last_write_read_contents(struct last_write *w, const char *wal_dir, const char *snap_dir,
                             const char *command, struct err *e) CP_MUST_CHECK;
bool last_write_is_newer(const struct last_write *w, const struct last_write *other);
/* Appends the line, without its newline. */
void last_write_add(struct buf *out, const struct last_write *w);
void last_write_print(const struct last_write *w);
