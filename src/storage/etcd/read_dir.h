/* read_dir: a data directory of etcd 2.x or 3.0 to 3.5, or one made by `etcdctl backup`, as copse's
 * own tree, accounts, event history and index. Only reads. Any thread. */
#pragma once

#include "base/buf.h"
#include "data/codec/load.h"

struct etcd_conf {
    const char *dir;     /* with member/snap, and member/wal unless */
    const char *wal_dir; /* the log is elsewhere; NULL: it is not */
    bool salvage;        /* if the log is damaged, take what is before the damage */
    bool may_be_empty;   /* it is no error if there is no v2 data */
    int64_t now_ns;      /* wall clock: keys due before it have expired */
    /* One line for the user about what was ignored or lost. */
    void (*note)(void *ctx, const char *text);
    /* About DONE of ALL of the work is done; many calls a second. May be NULL. */
    void (*progress)(void *ctx, uint64_t done, uint64_t all);
    void *ctx;
};

struct etcd_info {
    char version[16]; /* "3.4"; empty: not known */
    uint64_t cluster_id, member_id, last_index, last_term;
    uint64_t users, roles;
    bool in_use; /* etcd is running on the directory */
    bool has_v3_writes;  /* the log or the database shows some */
    uint64_t learner_id; /* 0: there is no learner */
    struct buf members;  /* as from members_describe. The caller frees it */
};

/* OUT is as from load_finish, without members: load_result_fini. Its index, and the oldest one in
 * its history, are etcd's. On failure it is zeroed. ERR_CORRUPT: damaged; ERR_NOT_FOUND: there is
 * no v2 data. */
int etcd_read_dir(const struct etcd_conf *conf, struct load_result *out, struct etcd_info *info,
                  struct err *e) CP_MUST_CHECK;

/* For this folder: calls conf->note. */
void etcd_note(const struct etcd_conf *conf, const char *fmt, ...) CP_PRINTF(2, 3);
