/* fake_engine: the questions api has for the engine, answered from a real store on the test's own
 * thread. */
#pragma once

#include "api/api.h"
#include "cluster/membership/member_table.h"
#include "storage/disk/wal.h"

#include <pthread.h>

#define FAKE_MEMBER  0x5c76a90ae78bcee7
#define FAKE_REMOVED 0xdead

struct engine {
    struct store *store;
    _Atomic uint64_t raft_index; /* these two: read by any thread */
    _Atomic int64_t now_ns;
    int64_t wall_offset_ns;
    bool leader, log_full, loading, starting, catching_up, turns_reads_away;
    uint32_t level;
    unsigned condition; /* further ailments */
    bool full;   /* takes no write */
    bool shared; /* with other members: quorum reads have to be confirmed */
    struct histogram histogram;
    struct wal_figures log;
    uint64_t found, missing; /* reads */
    pthread_mutex_t lock;    /* of members, which are read by any thread */
    struct member_table members;
    struct engine_traffic traffic;
    struct follower_status followers[2];
    unsigned n_followers;
    struct member_status own_status, other_status;
    void (*on_time_read)(void); /* what happens while a request is being answered; NULL: nothing */
};

void fake_engine_init(struct engine *e);
void fake_engine_fini(struct engine *e);
/* What the engine does with a command about members. */
void fake_engine_apply_member(struct engine *e, const struct command *c, struct proposal *p);
/* What the engine does with a proposal, up to done(). */
void fake_engine_apply(struct engine *e, struct proposal *p);
