/* replay: entries of etcd's log, applied to the state as etcd applies them. */
#pragma once

#include "storage/etcd/etcd_store.h"

/* Call before the N ENTRIES after the snapshot are replayed. At each start, etcd replays all of
 * them by its own rules, whichever version has written them. So the cluster's last version counts. */
void replay_choose_rules(struct etcd_store *s, const struct span *entries, size_t n);
/* ENTRY is the message in a record of the log. Gives its term. ERR_CORRUPT: it is none that etcd
 * writes. */
int replay_entry(struct etcd_store *s, struct span entry, int64_t now_ns, uint64_t *term,
                 struct err *e) CP_MUST_CHECK;

/* One operation on the tree, at etcd's path; for member_changes.c. Gives whether it changed
 * anything, which costs an index. */
bool replay_op(struct etcd_store *s, struct store_op op, int64_t deadline_ns, int64_t now_ns);
/* Takes an index, without an event, for a change that copse does not keep. */
void replay_burn(struct etcd_store *s);
