/* What an etcd member knew about its cluster, and how far its log had come. A backup of etcd's
 * directory keeps this in member/etcd-cluster; storage/disk/README.md has the format. */
#pragma once

#include "cluster/membership/remote_members.h"
#include "storage/etcd/read_dir.h"

struct etcd_record {
    struct buf text;               /* owned; unique to one reading of etcd's directory */
    uint64_t entry, term;          /* of the last log entry */
    uint64_t digest;               /* of the index, keys, TTLs, users, roles and members */
    uint64_t learner;              /* its member id; 0: there is none */
    struct remote_members members; /* none if copse cannot use them, such as unix sockets */
};

/* `keys` is the store that was read along with `info`. */
void etcd_record_make(struct etcd_record *record, const struct etcd_info *info, struct store *keys);
/* `member_dir` is, or becomes, BACKUP/member. The file is durable when this returns 0. */
int etcd_record_write(const struct etcd_record *record, const char *member_dir,
                      struct err *e) CP_MUST_CHECK;
/* `record` must be zeroed. Returns ERR_FOREIGN if the backup has none. */
int etcd_record_read(struct etcd_record *record, const char *backup, struct err *e) CP_MUST_CHECK;
/* Call it after a failure too. */
void etcd_record_fini(struct etcd_record *record);
