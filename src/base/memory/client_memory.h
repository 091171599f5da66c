/* Client memory: the one rule for what requests make a member hold.
 *
 * A request claims memory before it takes it. A claim that does not fit waits, in the order of
 * arrival. If stalled clients hold what it needs, the one that holds the most is cut.
 *
 * Each stage of a request has its own pool, and a request waits for a later pool only. So it never
 * holds what an earlier request is waiting for, and reads never make a write wait.
 *
 *     body ─► write ─► response
 *                      of a write or a read
 *
 * The exception is a body that comes slowly, and so is claimed in steps. Such claims go first.
 *
 * The module has no clock and wakes nobody: the threads that own the claims ask client_memory_next.
 * A claim belongs to its owner's thread, and all else is for any thread. */
#pragma once

#include "base/check.h"
#include "base/list.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>

/* Smaller claims are not counted and never wait, so that leases survive a burst. */
#define MEMORY_CLAIM_SMALL 8192
/* The same for a hold. */
#define MEMORY_HOLD_SMALL 131072

struct memory_budget;

enum memory_pool { POOL_READS, POOL_WRITES, POOL_BODIES, POOLS };

/* The part of struct memory_budget that belongs to this module. */
struct client_memory {
    atomic_uint n_waiting;
    atomic_bool has_exempt_piece; /* see memory_hold_piece */
    pthread_mutex_t lock;
    struct client_pool {
        atomic_size_t held_bytes;
        atomic_uint n_waiting;
        /* Under the lock: */
        struct list waiting, stalled; /* claims */
        size_t stalled_bytes;
        uint64_t blocked_ms; /* since when the first claim has not fitted; 0: it has */
        /* Until that time, claims with fewer new bytes go ahead of the others. */
        size_t skipped_bytes;
        uint64_t skipped_until_ms;
    } pools[POOLS];
    bool stalled_are_in_the_way; /* without them, the process would have room for a claim */
};

void client_memory_init(struct client_memory *m);

/* ---- holds: for work that has begun, and so cannot wait ---- */

/* A past tree, a long list, or a piece of a response. Starts with its budget, and no bytes. */
struct memory_hold {
    struct memory_budget *budget; /* NULL: no limit */
    size_t asked_bytes;
    size_t bytes; /* as they count in the pool, where a very large hold counts only in part */
    enum memory_pool pool;
    bool is_exempt_piece;
};

/* From now on HOLD keeps BYTES. Returns false, and keeps nothing, if they do not fit. */
bool memory_hold(struct memory_hold *hold, size_t bytes) CP_MUST_CHECK;
/* The same for a buffer that grows item by item. It also asks memory_has_room after each MiB. */
bool memory_hold_growing(struct memory_hold *hold, size_t bytes) CP_MUST_CHECK;
/* The same for a piece of a response that has begun. A refusal would break the response off, so the
 * piece may exceed its pool while the process is below two thirds of its limit. Ordinary reads can
 * take the process beyond that, so one piece at a time is exempt, if there is room. */
bool memory_hold_piece(struct memory_hold *hold, size_t bytes) CP_MUST_CHECK;
/* HOLD keeps BYTES that exist already, whether they fit or not. */
void memory_hold_anyway(struct memory_hold *hold, size_t bytes);
static inline void memory_release(struct memory_hold *hold)
{
    if (hold->bytes > 0)
        memory_hold_anyway(hold, 0);
}
/* Several responses send the same BYTES, which exist already. They count once among the reads, as
 * long as *HOLDERS is above 0. Each response calls the first function, and later the second. */
void memory_hold_shared(struct memory_budget *budget, atomic_uint *holders, size_t bytes);
void memory_release_shared(struct memory_budget *budget, atomic_uint *holders, size_t bytes);
/* For those who know the size before they allocate: the most that one hold should ever take, and
 * the most that a new one can take now. */
size_t memory_hold_most(const struct memory_budget *budget);
size_t memory_hold_room(const struct memory_budget *budget);

/* ---- claims ---- */

struct memory_need {
    enum memory_pool pool;
    size_t bytes;
    size_t new_bytes; /* by which the process will grow */
};

/* Starts zeroed, except for hold.budget and owner. */
struct memory_claim {
    struct memory_hold hold;
    void *owner;             /* stands for its thread */
    struct memory_need need; /* that was refused last */
    uint64_t rank;           /* in the queue */
    bool waits;
    size_t stalled_bytes;
    struct list waiting, stalled;
};

/* Returns true if the claim now has what it needs. Otherwise it keeps what it had, and may wait.
 * A claim that has memory cannot change its pool. */
bool memory_claim(struct memory_claim *claim, struct memory_need need) CP_MUST_CHECK;
/* The claim keeps BYTES that exist already, whether they fit or not. That of a write moves to the
 * pool of reads if it fits there, because its response may be read slowly. */
void memory_claim_resize(struct memory_claim *claim, size_t bytes);
/* Lets the claim wait for claim->need, after all claims with a lower ARRIVAL. Returns true if no
 * claim was waiting before. */
bool memory_claim_wait(struct memory_claim *claim, uint64_t arrival);
/* Harmless if the claim does not wait. */
void memory_claim_give_up(struct memory_claim *claim);
/* Its client has stalled, and cutting it would free BYTES of the claim's pool. 0: it has not. */
void memory_claim_stall(struct memory_claim *claim, size_t bytes);
/* Gives up, and releases all that the claim has. */
static inline void memory_claim_end(struct memory_claim *claim)
{
    if (claim->waits)
        memory_claim_give_up(claim);
    if (claim->stalled_bytes > 0)
        memory_claim_stall(claim, 0);
    memory_release(&claim->hold);
}

/* What an owner has to do next. */
struct memory_step {
    enum { MEMORY_NOTHING, MEMORY_GRANTED, MEMORY_CUT, MEMORY_WAKE } action;
    struct memory_claim *claim; /* granted, or to be cut: one of the owner's */
    void *owner;                /* to be woken, because the next step is that owner's */
};

/* While claims wait, each owner calls this after it has released memory, and every few
 * milliseconds. It repeats the call as long as the step names a claim, and first releases the
 * memory of one that is cut. */
struct memory_step client_memory_next(struct memory_budget *budget, void *owner, uint64_t now_ms);
