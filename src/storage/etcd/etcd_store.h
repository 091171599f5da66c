/* etcd_store: what etcd has in its store. There it is one tree with one index: members below /0,
 * keys below /1, accounts below /2. Here the keys have a store of their own, which will be copse's.
 */
#pragma once

#include "data/store/read.h"
#include "data/store/store.h"
#include "data/watch/history.h"
#include "storage/etcd/name_list.h"
#include "storage/etcd/read_dir.h"
#include "storage/etcd/snapshot_file.h"

struct etcd_store {
    struct store *keys;             /* without /1 before their paths */
    struct store *system;           /* all else, at etcd's paths; always has the index of KEYS */
    struct history history;         /* of all three: an index of a member has no event */
    struct name_list long_keys;     /* those that were left out */
    struct name_list left_accounts; /* users and roles that were left out */
    uint64_t loaded_index;          /* of the snapshot; 0: none */
    uint64_t learner_id;            /* the member that has no vote; 0: none */
    bool is_3_5;                    /* the log is replayed by the rules of that version */
    bool has_v3_writes;             /* among the entries that were replayed */
    bool may_be_damaged;            /* U+FFFD stands in the snapshot */
};

/* Is told now and then that DONE of ALL bytes are read; TELL may be NULL. */
struct etcd_store_progress {
    void (*tell)(void *ctx, uint64_t done, uint64_t all);
    void *ctx;
};

/* As etcd begins: empty. */
struct etcd_store *etcd_store_new(void);
/* NULL is fine. */
void etcd_store_free(struct etcd_store *s);

/* The path of a key: "/a" for "/1/a", "/" for "/1". False: PATH is not below /1. */
bool etcd_store_key_path(struct span path, struct span *key);

/* The node at PATH of etcd's store, as it is now; valid until the next change. False: none. */
bool etcd_store_find(struct etcd_store *s, struct span path, struct node_view *out);

/* PATH, of etcd's store, is longer or deeper than copse's limits. */
bool etcd_store_path_too_long(struct span path);

/* Replaces all that S, which is new, holds by what is in FILE. ERR_CORRUPT: it is not what etcd
 * writes; S is then only good for etcd_store_free. */
int etcd_store_load(struct etcd_store *s, const struct snapshot_file *file,
                    struct etcd_store_progress progress, struct err *e) CP_MUST_CHECK;
/* All is replayed: KEYS gets the accounts and is published. */
void etcd_store_finish(struct etcd_store *s);
