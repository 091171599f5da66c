#include "cluster/engine/members/leadership.h"

#include "base/log.h"
#include "cluster/engine/common/env.h"

#include <time.h>

#define RETRY_MS 20
/* between two hand-overs because of a disk that does not move, and of one without room */
#define REST_MS         30000
#define NO_ROOM_REST_MS 5000

/* ---- who leads ---- */

void leadership_follow(struct leadership *l, uint64_t leader)
{
    pthread_mutex_lock(&l->lock);
    if (leader != l->leader) {
        l->elections += leader != 0;
        l->since_ns = clock_wall_ns(l->env->clock);
    }
    l->leader = leader;
    pthread_mutex_unlock(&l->lock);
}

uint64_t leadership_leader(struct leadership *l, int64_t *since_ns)
{
    pthread_mutex_lock(&l->lock);
    uint64_t leader = l->leader;
    *since_ns = l->since_ns;
    pthread_mutex_unlock(&l->lock);
    return leader;
}

/* ---- handing over ---- */

static bool leads_others(const struct leadership *l)
{
    const struct consensus *c = l->env->consensus;
    return consensus_role(c) == CONSENSUS_LEADER && !consensus_sole_voter(c);
}

/* As consensus_transfer. */
static int hand_over(struct leadership *l, const char *reason)
{
    int rv = consensus_transfer(l->env->consensus, 0, l->env->now_ms);
    if (rv == 0)
        log_info("leader.hand_over", LOG_S("reason", reason));
    return rv;
}

static void step_down(struct leadership *l, uint64_t now)
{
    bool done = !leads_others(l);
    if (!done && now >= l->retry_ms) {
        done = hand_over(l, "this member stops") == ERR_NOT_FOUND; /* nobody is there to lead */
        l->retry_ms = now + RETRY_MS;
    }
    if (!done)
        return;
    pthread_mutex_lock(&l->lock);
    l->stepped_down = true;
    pthread_cond_broadcast(&l->changed);
    pthread_mutex_unlock(&l->lock);
}

/* A leader acknowledges only what a majority has, so a slow disk of its own costs its clients
 * nothing as long as the others are quick. But one that stands still is better off as a follower.
 */
static bool is_stuck(struct leadership *l, uint64_t appended, uint64_t now)
{
    uint64_t durable = wal_durable(l->env->wal);
    bool behind = durable < appended;
    if (!behind || durable != l->stuck_lsn || l->stuck_ms == 0) {
        l->stuck_lsn = durable;
        l->stuck_ms = behind ? now : 0;
    }
    return l->stuck_ms != 0 && now - l->stuck_ms >= 2 * (uint64_t)l->env->election_ms;
}

static void look_at_disk(struct leadership *l, uint64_t appended, uint64_t now)
{
    bool full = atomic_load(&l->env->log_trouble) != 0;
    bool stuck = is_stuck(l, appended, now);
    if ((!full && !stuck) || now < l->rest_ms || !leads_others(l))
        return;
    /* A leader with a full disk blocks the whole cluster: others may have room. */
    if (full && hand_over(l, "this member's disk is full") == 0)
        l->rest_ms = now + NO_ROOM_REST_MS;
    else if (!full && hand_over(l, "this member's disk hangs") == 0)
        l->rest_ms = now + REST_MS;
}

uint64_t leadership_patience_ms(const struct leadership *l)
{
    return 2 * (uint64_t)l->env->election_ms;
}

void leadership_step_down(struct leadership *l)
{
    atomic_store(&l->stopping, true);
}

void leadership_wait(struct leadership *l)
{
    uint64_t ms = clock_mono_ms() + leadership_patience_ms(l);
    struct timespec until = {.tv_sec = (time_t)(ms / 1000),
                             .tv_nsec = (long)(ms % 1000) * NS_PER_MS};
    pthread_mutex_lock(&l->lock);
    while (!l->stepped_down &&
           pthread_cond_clockwait(&l->changed, &l->lock, CLOCK_MONOTONIC, &until) == 0)
        continue;
    pthread_mutex_unlock(&l->lock);
}

void leadership_turn(struct leadership *l, uint64_t appended)
{
    uint64_t now = l->env->now_ms;
    if (atomic_load_explicit(&l->stopping, memory_order_relaxed))
        step_down(l, now);
    else
        look_at_disk(l, appended, now);
}

uint64_t leadership_deadline_ms(const struct leadership *l)
{
    return atomic_load(&l->stopping) && leads_others(l) ? l->retry_ms : UINT64_MAX;
}
