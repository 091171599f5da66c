/* conf: what an engine is started with. */
#pragma once

#include "base/clock.h"
#include "base/err.h"
#include "base/memory/memory_budget.h"
#include "base/proto/policy.h"
#include "cluster/membership/initial_cluster.h"
#include "storage/disk/datadir.h"
#include "storage/disk/diskio.h"

struct member_table;
struct wire; /* cluster/wire/transport.h */

#define ENGINE_TRAILING 5000u
#define ENGINE_FORGET   4096u
#define ENGINE_INFLIGHT 512u /* entries that a leader sends beyond those a follower has stored */

struct engine_conf {
    const struct datadir *dir; /* open; outlives the engine */
    uint64_t cluster_id, member_id;
    uint64_t founding_id; /* founding.h; 0: none yet */
    /* The members as this one is told at its start, itself too, in any order: with joins false
     * those of a new cluster, each of which is started with the same; else those that are there
     * already and where to find them, until it finds itself in its own log. Outlives the engine.
     * With joins false without effect when the directory holds a member already. */
    bool joins;
    unsigned n_founders;
    const struct founder *founders;
    /* Of the members that the directory knows, only this one is left: it goes on alone with the
     * data. */
    bool force_new;
    /* The process exits with this status if the others show that this member has lost its data. */
    int lost_data_status; /* 0: EXIT_FAILURE */
    /* Called at the start with the members that the directory knows, before an entry is added to
     * the log. An error fails the start. May be NULL. */
    int (*check_members)(void *ctx, const struct member_table *members, struct err *e);
    /* Not empty: as leader, this member turns accounts on if they are off. Root gets the password
     * with this hash, and guests get no rights. */
    struct span root_hash;
    const struct wire *wire; /* NULL: there are no other members, nor will there be */
    struct span name;
    const struct span *peer_urls, *client_urls; /* advertised */
    unsigned n_peer_urls, n_client_urls;
    unsigned heartbeat_ms, election_ms;
    uint64_t snapshot_count;    /* applied entries between snapshots */
    unsigned snapshot_trailing; /* entries kept in memory behind a snapshot, for members that
                                   lag a little; 0: ENGINE_TRAILING */
    unsigned forget_entries;    /* applied entries that a member alone keeps in memory, at most;
                                   0: ENGINE_FORGET */
    uint64_t segment_bytes;     /* of the log; 0: as storage/disk/wal.h says */
    size_t history_events, history_bytes; /* bytes 0: no bound */
    struct memory_budget *memory;         /* NULL: no limit, and no reports to other members */
    const char *version;                  /* of the program, for those reports */
    struct policy policy;
    const struct clock *clock;
    const struct diskio *io;
    /* Engine thread, once a turn, after all done() and watch callbacks of the turn: pass on what
     * was gathered. Watches were told of everything up to INDEX. */
    void (*turn_end)(void *ctx, uint64_t index);
    /* Engine thread: the cluster goes on without this member, for good; the process should end. May
     * be NULL. */
    void (*removed)(void *ctx);
    /* Engine thread, once: the member has got its founding id. NULL: it never gets one. */
    void (*keep_founding)(void *ctx, uint64_t id);
    void *ctx;
    /* No threads, for simulation: whoever started it calls engine_step, and wal_step,
     * wal_spare_step and job_join for those beside it. */
    bool stepped;
};
