/* disk_log: what consensus stores, as records of the log on disk. The functions that write fit
 * struct consensus_ops: LOG is a struct disk_log. Engine thread only. */
#pragma once

#include "cluster/engine/common/env.h"
#include "storage/disk/wal.h"

struct engine_conf;
struct log_entries; /* cluster/recovery/log_entries.h */

struct disk_log {
    struct engine_env *env; /* env->wal is the log */
    const char *dir;
    uint64_t last_lsn;           /* log sequence number of the newest record */
    uint64_t payload_bytes;      /* of all entries that were written, or read at the start */
    uint64_t replay_bytes;       /* memory that the start may need; 0 once it is over */
    bool may_lack_room;          /* the only member: it starts on a full disk, too */
    struct log_reading *reading; /* disk_log_open; afterwards NULL */
    /* Log thread: more of it is durable. */
    void (*on_durable)(struct disk_log *log);
};

/* Reads the log that is there behind the snapshot that R knows, into R; or makes a new one. */
int disk_log_open(struct disk_log *log, const struct engine_conf *conf, struct log_entries *r,
                  struct wal_info *info, struct err *err) CP_MUST_CHECK;
/* Counts the entries that the start keeps, because they too make the next snapshot due. */
void disk_log_count(struct disk_log *log, const struct log_entries *r);
/* Starts consensus, which replays the log. A member that IS_ALONE starts on a full disk too. */
int disk_log_replay(struct disk_log *log, const struct consensus_boot *boot, bool is_alone,
                    struct err *err) CP_MUST_CHECK;

uint64_t disk_log_state(void *log, uint64_t term, uint64_t vote);
uint64_t disk_log_entries(void *log, uint64_t first, const struct log_entry *entries, unsigned n);
uint64_t disk_log_mark(void *log, uint64_t index, uint64_t term);
int disk_log_sync(void *log, struct err *err);

/* The engine never waits for the disk. What the log thread has not taken is bounded, and beyond the
 * bound new entries are held back: writes wait in the batch, and of what a leader sends only so
 * much is taken as fits; it sends the rest again. Terms and votes always fit. */

/* How many of the N entries at ENTRIES the log has room for, from the front. */
unsigned disk_log_fits(const struct engine_env *env, const struct log_entry *entries, unsigned n);
/* A follower gets no more entries once too many entries or bytes wait for its disk. Returns true
 * while it is below half of both limits. */
bool disk_log_has_margin(const struct disk_log *log);
/* Takes from an append what has no room: never what is in our log, so that what is left is a
 * message the leader might have sent. PAUSED: no new entry has room. */
void disk_log_cut(const struct engine_env *env, struct peer_message *m, bool paused);
