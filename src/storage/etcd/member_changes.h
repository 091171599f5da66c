/* member_changes: etcd keeps its members in the store, so changes of them take indexes. */
#pragma once

#include "storage/etcd/etcd_store.h"

/* CHANGE is what an entry of that type holds. False: it is none that etcd writes. */
bool member_change_replay(struct etcd_store *s, struct span change);
/* PATH is what a member says about itself after it was removed, which etcd ignores. */
bool member_was_removed_before(struct etcd_store *s, struct span path);
/* Appends a JSON array with each member's id, peerURLs, clientURLs and name, as etcd serves it to
 * its peers. The last two are empty until the member's first start. An unreadable member has id 0. */
void members_describe(struct etcd_store *s, struct buf *out);
