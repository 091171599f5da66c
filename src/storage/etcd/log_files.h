/* log_files: the entries in etcd's write-ahead log, member/wal/SEQUENCE-INDEX.wal. */
#pragma once

#include "storage/etcd/mapped_file.h"
#include "storage/etcd/read_dir.h"

struct log_files {
    struct mapped_file *files;
    size_t n_files;
    uint64_t base;        /* entries up to this one are in a snapshot, and not here */
    struct span *entries; /* those after BASE, as messages; they borrow from the files */
    size_t n;
    uint32_t crc; /* over the data of all records so far */
    bool begun;   /* the first record was read */
    uint64_t member_id, cluster_id;
    bool in_use; /* etcd is running on these files */
};

/* Reads the log in DIR from the entry after BASE to its end. Later records replace earlier ones as
 * in etcd. An incomplete last write is only noted. ERR_CORRUPT for damage and missing entries, with
 * what to do; with SALVAGE in CONF the entries before the damage instead. */
int log_files_read(struct log_files *log, const char *dir, uint64_t base,
                   const struct etcd_conf *conf, struct err *e) CP_MUST_CHECK;
/* The same for one file, which stays open: the next one in their order, IS_LAST the newest. PATH is
 * for messages. The error only says what is wrong. */
int log_files_take(struct log_files *log, const struct mapped_file *file, const char *path,
                   bool is_last, const struct etcd_conf *conf, struct err *e) CP_MUST_CHECK;
/* Drops all entries if they begin with a term before that of the snapshot. They were never
 * committed: a leader has replaced them by sending the snapshot. */
void log_files_drop_outdated(struct log_files *log, uint64_t base_term);
/* A zeroed one is fine. */
void log_files_close(struct log_files *log);
