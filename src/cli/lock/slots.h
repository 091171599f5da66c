/* slots: a lock that several clients can hold. Its key is a directory of leases such as 1of3.
 *
 * That directory would block a plain lock for ever, so the last holder removes it, and a plain lock
 * removes one whose holders have died. People make directories to hold jobs back, so both remove
 * only one that has the hidden mark of this module. */
#pragma once

#include "client/lease/lease.h"

#define SLOTS_MAX 100

struct slots {
    struct session *session;
    const char *key;
    unsigned count;
    const struct time_limit *limit;
    bool is_dir; /* slots_take: false if it has found a plain lock, or another value, at `key` */
};

/* As lease_take, for any free slot. With V2_NODE_EXIST, a watch after `f->index` misses no release.
 * Fails if an earlier holder has given another count. */
int slots_take(struct slots *slots, int64_t ttl_s, const char *value, struct lease *l,
               struct fail *f) CP_MUST_CHECK;

enum slots_state {
    SLOTS_FOREIGN, /* `key` is a directory without the mark, or cannot be listed */
    SLOTS_IN_USE,  /* or it could not be removed */
    SLOTS_REMOVED, /* also if another client has been quicker */
};

/* Removes the directory `key` if nothing but the mark is left in it. */
enum slots_state slots_remove_if_free(struct session *s, const char *key);
