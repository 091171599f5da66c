/* peer_stats: counts and times the appends between members for /v2/stats. Heartbeats are timed and
 * not counted. The engine thread writes, any thread reads: the lock is its own. */
#pragma once

#include "base/clock.h"
#include "base/proto/limits.h"
#include "cluster/engine/common/peer_status.h"

#include <pthread.h>

struct peer_message;

#define PEER_STATS_WINDOW 200 /* appends that a rate is taken over, as etcd */

struct append_rate {
    uint64_t count; /* since the start */
    struct {
        uint64_t at_ns;
        size_t bytes;
    } last[PEER_STATS_WINDOW]; /* append number k stands at k % PEER_STATS_WINDOW */
};

/* What a leader knows of one follower. */
struct follower_stats {
    struct follower_status status;
    uint64_t sent_ns;    /* of the append that is timed; 0: none */
    uint64_t open;       /* appends that are not answered yet, … */
    uint64_t open_ns;    /* … since when; begun anew after a while: some may be lost */
    uint64_t timed;      /* answers */
    double sum, squares; /* of their times in ms */
};

struct peer_stats {
    pthread_mutex_t lock;
    const struct clock *clock;
    struct append_rate sent, received;
    unsigned n;
    struct follower_stats followers[LIMIT_MEMBERS];
};

/* An append with so many entries went to TO, or could not. */
void peer_stats_sent(struct peer_stats *s, uint64_t to, unsigned entries, size_t bytes, bool sent);
/* A message has come; LEADS: this member is leader. */
void peer_stats_received(struct peer_stats *s, const struct peer_message *m, bool leads);
/* This member has just become leader: what it knew of followers is outdated. */
void peer_stats_forget_followers(struct peer_stats *s);
/* Payload bytes of an append. */
size_t peer_stats_bytes(const struct peer_message *m);

/* Any thread. */
void peer_stats_rates(struct peer_stats *s, struct engine_traffic *out);
struct follower_status peer_stats_follower(struct peer_stats *s, uint64_t id);
