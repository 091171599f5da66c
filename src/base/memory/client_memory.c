#include "base/memory/client_memory.h"

#include "base/memory/memory.h"
#include "base/memory/memory_budget.h"
#include "base/num.h"

#define TRANSFERS_BYTES_MAX (256 * MIB)

/* Room for a value of 64 KiB with its key. */
#define ORDINARY_READ_BYTES (80 * 1024)
/* Less than a connection costs, so the limit on connections bounds all such responses together. */
#define SHORT_READ_BYTES (20 * 1024)

#define SKIP_MS    20  /* a claim that cannot be granted lets smaller ones pass for so long */
#define BLOCKED_MS 100 /* but one that only waits for its pool first holds them up for so long */

/* Sizes are in twelfths of the spare memory. Work that has begun may take more, so that it can end.
 * New requests never get more than `max_bytes`, so slow clients cannot fill a large machine. */
static const struct {
    unsigned size, size_when_begun;
    size_t max_bytes;
} pool_sizes[POOLS] = {[POOL_READS] = {4, 5, TRANSFERS_BYTES_MAX},
                       [POOL_WRITES] = {3, 3, SIZE_MAX},
                       [POOL_BODIES] = {2, 4, TRANSFERS_BYTES_MAX}};

void client_memory_init(struct client_memory *m)
{
    *m = (struct client_memory){.lock = PTHREAD_MUTEX_INITIALIZER};
    for (struct client_pool *p = m->pools; p < m->pools + POOLS; p++) {
        list_init(&p->waiting);
        list_init(&p->stalled);
    }
}

static size_t pool_bytes(const struct memory_budget *budget, enum memory_pool pool, bool has_begun)
{
    size_t spare_bytes = (size_t)atomic_load_explicit(&budget->spare_bytes, memory_order_relaxed);
    if (has_begun)
        return spare_bytes / 12 * pool_sizes[pool].size_when_begun;
    return num_min(spare_bytes / 12 * pool_sizes[pool].size, pool_sizes[pool].max_bytes);
}

/* The largest requests exclude each other, but leave a part of the pool to smaller ones. They are
 * bounded by the size of the process instead. */
static size_t as_counted(const struct memory_budget *budget, enum memory_pool pool, size_t bytes)
{
    return num_min(bytes, pool_bytes(budget, pool, false) / 4 * 3);
}

static struct client_pool *pool_of(const struct memory_hold *hold)
{
    return &hold->budget->clients.pools[hold->pool];
}

/* Sets the bytes of HOLD, unless all holds of its pool would then have more than LIMIT_BYTES. */
static bool take(struct memory_hold *hold, size_t bytes, size_t limit_bytes)
{
    atomic_size_t *held_bytes = &pool_of(hold)->held_bytes;
    size_t before = atomic_load(held_bytes);
    size_t counted = as_counted(hold->budget, hold->pool, bytes);
    do {
        if (before - hold->bytes + counted > limit_bytes)
            return false;
    } while (!atomic_compare_exchange_weak(held_bytes, &before, before - hold->bytes + counted));
    hold->asked_bytes = bytes;
    hold->bytes = counted;
    if (hold->is_exempt_piece) {
        hold->is_exempt_piece = false;
        atomic_store(&hold->budget->clients.has_exempt_piece, false);
    }
    return true;
}

/* ---- holds ---- */

/* The largest hold always fits when it is alone. More depends on the memory that is really free. */
static size_t limit_for_holds(const struct memory_budget *budget)
{
    return num_min(as_counted(budget, POOL_READS, SIZE_MAX) + atomic_load(&budget->free_bytes) / 8,
                   pool_bytes(budget, POOL_READS, true));
}

void memory_hold_anyway(struct memory_hold *hold, size_t bytes)
{
    if (hold->budget != NULL)
        (void)take(hold, bytes, SIZE_MAX);
}

bool memory_hold(struct memory_hold *hold, size_t bytes)
{
    if (bytes <= MEMORY_HOLD_SMALL || hold->budget == NULL) {
        memory_release(hold);
        return true;
    }
    memory_budget_note_use(hold->budget, num_excess(bytes, hold->asked_bytes));
    if (take(hold, bytes, limit_for_holds(hold->budget)))
        return true;
    memory_release(hold);
    return false;
}

bool memory_hold_growing(struct memory_hold *hold, size_t bytes)
{
    if (bytes / MIB == hold->asked_bytes / MIB || memory_has_room(hold->budget, 2 * MIB))
        return memory_hold(hold, bytes);
    memory_release(hold);
    return false;
}

bool memory_hold_piece(struct memory_hold *hold, size_t bytes)
{
    if (memory_hold(hold, bytes))
        return true;
    bool needs_exemption = memory_resident() > hold->budget->limit_bytes / 3 * 2;
    if (needs_exemption && (!memory_has_room(hold->budget, bytes) ||
                            atomic_exchange(&hold->budget->clients.has_exempt_piece, true)))
        return false;
    memory_hold_anyway(hold, bytes);
    hold->is_exempt_piece = needs_exemption;
    return true;
}

void memory_hold_shared(struct memory_budget *budget, atomic_uint *holders, size_t bytes)
{
    if ((*holders)++ == 0 && budget != NULL)
        budget->clients.pools[POOL_READS].held_bytes += bytes;
}

void memory_release_shared(struct memory_budget *budget, atomic_uint *holders, size_t bytes)
{
    if (--*holders == 0 && budget != NULL)
        budget->clients.pools[POOL_READS].held_bytes -= bytes;
}

size_t memory_hold_most(const struct memory_budget *budget)
{
    return budget != NULL ? (size_t)(atomic_load(&budget->spare_bytes) / 2) : SIZE_MAX;
}

size_t memory_hold_room(const struct memory_budget *budget)
{
    if (budget == NULL)
        return SIZE_MAX;
    size_t free_bytes = num_excess(limit_for_holds(budget),
                                   atomic_load(&budget->clients.pools[POOL_READS].held_bytes));
    return free_bytes < as_counted(budget, POOL_READS, SIZE_MAX) ? free_bytes
                                                                 : memory_hold_most(budget);
}

/* ---- claims ---- */

/* A pool takes at most half of the memory that is really free, but always has room for this claim
 * and a few small ones. Slow clients can keep the pool of reads full for minutes, so an ordinary
 * response may exceed it, up to two thirds of the free memory. Later writes need the rest, for the
 * log and the event history. A short response passes even a crowd of ordinary ones. */
static size_t limit_for(const struct memory_claim *claim)
{
    const struct memory_budget *budget = claim->hold.budget;
    size_t size_bytes = pool_bytes(budget, claim->need.pool, claim->hold.bytes > 0);
    size_t least_bytes = as_counted(budget, claim->need.pool, claim->need.bytes) + size_bytes / 4;
    size_t free_bytes = atomic_load(&budget->free_bytes);
    if (claim->hold.bytes == 0)
        size_bytes = num_min(num_max(free_bytes / 2, least_bytes), size_bytes);
    if (claim->need.pool != POOL_READS || claim->need.bytes > ORDINARY_READ_BYTES)
        return size_bytes;
    if (claim->need.bytes <= SHORT_READ_BYTES && free_bytes > 0)
        return budget->limit_bytes;
    return num_max(size_bytes, free_bytes / 3 * 2);
}

/* Whether the claim's need fits into its pool, if the claims there hold HELD_BYTES. */
static bool fits_beside(const struct memory_claim *claim, size_t held_bytes)
{
    size_t bytes = as_counted(claim->hold.budget, claim->need.pool, claim->need.bytes);
    return held_bytes + bytes <= limit_for(claim) + claim->hold.bytes;
}

/* Compares a claim that fits into its pool with the size of the process. Near the limit, that
 * includes the writes in progress, which may not have taken their memory yet. And only a write that
 * is alone may use the margin above the ceiling. */
static bool fits_process(const struct memory_claim *claim)
{
    struct memory_budget *budget = claim->hold.budget;
    if (claim->need.pool != POOL_WRITES)
        return memory_has_room(budget, claim->need.new_bytes);
    size_t held_bytes = atomic_load(&pool_of(&claim->hold)->held_bytes);
    if (held_bytes > claim->hold.bytes && atomic_load(&budget->free_bytes) == 0 &&
        !memory_has_room(budget, held_bytes + budget->limit_bytes - memory_ceiling(budget)))
        return false;
    return memory_admit_write(budget, claim->need.new_bytes);
}

static bool grant(struct memory_claim *claim, size_t limit_bytes)
{
    size_t before_bytes = claim->hold.asked_bytes;
    if (!take(&claim->hold, claim->need.bytes, limit_bytes))
        return false;
    memory_budget_note_use(claim->hold.budget, claim->need.bytes);
    if (fits_process(claim))
        return true;
    memory_hold_anyway(&claim->hold, before_bytes);
    return false;
}

bool memory_claim(struct memory_claim *claim, struct memory_need need)
{
    if (need.bytes <= MEMORY_CLAIM_SMALL || claim->hold.budget == NULL)
        return true;
    CP_ASSERT(!claim->waits && (claim->hold.bytes == 0 || claim->hold.pool == need.pool));
    if (need.bytes <= claim->hold.asked_bytes)
        return true;
    if (claim->stalled_bytes > 0)
        memory_claim_stall(claim, 0);
    claim->need = need;
    claim->hold.pool = need.pool;
    /* A read that fits goes ahead, because those that wait may be a crowd of slow readers. */
    bool may_pass = need.pool == POOL_READS || claim->hold.bytes > 0;
    return (may_pass || atomic_load(&pool_of(&claim->hold)->n_waiting) == 0) &&
           grant(claim, limit_for(claim));
}

void memory_claim_resize(struct memory_claim *claim, size_t bytes)
{
    if (bytes <= MEMORY_CLAIM_SMALL) {
        memory_release(&claim->hold);
        return;
    }
    struct memory_claim read = {.hold.budget = claim->hold.budget, .need = {POOL_READS, bytes, 0}};
    if (claim->hold.pool != POOL_WRITES || !take(&read.hold, bytes, limit_for(&read))) {
        memory_hold_anyway(&claim->hold, bytes);
        return;
    }
    memory_release(&claim->hold);
    claim->hold = read.hold;
}

bool memory_claim_wait(struct memory_claim *claim, uint64_t arrival)
{
    struct client_memory *m = &claim->hold.budget->clients;
    memory_claim_stall(claim, 0);
    claim->hold.pool = claim->need.pool;
    claim->rank = claim->hold.bytes > 0 ? arrival : arrival + UINT64_MAX / 2;
    struct client_pool *pool = pool_of(&claim->hold);

    pthread_mutex_lock(&m->lock);
    struct list *later = &pool->waiting;
    while (later->prev != &pool->waiting &&
           CP_CONTAINER_OF(later->prev, struct memory_claim, waiting)->rank > claim->rank)
        later = later->prev;
    list_add_tail(later, &claim->waiting);
    claim->waits = true;
    pool->n_waiting++;
    bool is_first = m->n_waiting++ == 0;
    pthread_mutex_unlock(&m->lock);
    return is_first;
}

static void leave_queue(struct memory_claim *claim)
{
    list_del(&claim->waiting);
    claim->waits = false;
    pool_of(&claim->hold)->n_waiting--;
    claim->hold.budget->clients.n_waiting--;
}

void memory_claim_give_up(struct memory_claim *claim)
{
    if (!claim->waits)
        return;
    pthread_mutex_lock(&claim->hold.budget->clients.lock);
    leave_queue(claim);
    pthread_mutex_unlock(&claim->hold.budget->clients.lock);
}

static void set_stalled(struct memory_claim *claim, size_t bytes)
{
    struct client_pool *pool = pool_of(&claim->hold);
    if (claim->stalled_bytes > 0)
        list_del(&claim->stalled);
    if (bytes > 0)
        list_add_tail(&pool->stalled, &claim->stalled);
    pool->stalled_bytes += bytes - claim->stalled_bytes;
    claim->stalled_bytes = bytes;
}

void memory_claim_stall(struct memory_claim *claim, size_t bytes)
{
    if (bytes == claim->stalled_bytes)
        return;
    pthread_mutex_lock(&claim->hold.budget->clients.lock);
    set_stalled(claim, bytes);
    pthread_mutex_unlock(&claim->hold.budget->clients.lock);
}

/* ---- the next step, under the lock ---- */

/* Chooses among the stalled claims of N pools. */
static struct memory_step cut_largest(struct client_pool *pools, unsigned n, void *owner)
{
    struct memory_claim *largest = NULL;
    for (unsigned i = 0; i < n; i++) {
        LIST_FOREACH (at, &pools[i].stalled) {
            struct memory_claim *claim = CP_CONTAINER_OF(at, struct memory_claim, stalled);
            if (largest == NULL || claim->stalled_bytes > largest->stalled_bytes)
                largest = claim;
        }
    }
    if (largest == NULL)
        return (struct memory_step){.action = MEMORY_NOTHING};
    if (largest->owner != owner)
        return (struct memory_step){MEMORY_WAKE, .owner = largest->owner};
    set_stalled(largest, 0);
    return (struct memory_step){MEMORY_CUT, .claim = largest};
}

static void let_smaller_pass(const struct memory_claim *claim, uint64_t now_ms)
{
    struct client_pool *pool = pool_of(&claim->hold);
    pool->skipped_bytes = claim->need.new_bytes;
    pool->skipped_until_ms = now_ms + SKIP_MS;
    pool->blocked_ms = 0;
}

/* The claim fits into its pool, but not into the process, or into another member. */
static void note_refusal(const struct memory_claim *claim)
{
    struct memory_budget *budget = claim->hold.budget;
    size_t bytes = claim->need.new_bytes, stalled_bytes = 0;
    for (unsigned i = 0; i < POOLS; i++)
        stalled_bytes += budget->clients.pools[i].stalled_bytes;
    budget->clients.stalled_are_in_the_way =
        stalled_bytes > 0 && !memory_has_room(budget, bytes) &&
        memory_has_room(budget, num_excess(bytes, stalled_bytes));
}

/* If claims that wait hold all memory of the pool, one must exceed it, or none would ever end. */
static bool is_gridlocked(const struct client_pool *pool, size_t held_bytes)
{
    size_t bytes = 0;
    LIST_FOREACH (at, &pool->waiting) {
        const struct memory_claim *claim = CP_CONTAINER_OF(at, struct memory_claim, waiting);
        if (claim->hold.bytes == 0)
            break;
        bytes += claim->hold.bytes;
    }
    return bytes > 0 && bytes == held_bytes;
}

static struct memory_step next_of_pool(struct client_pool *pool, void *owner, uint64_t now_ms)
{
    LIST_FOREACH (at, &pool->waiting) {
        struct memory_claim *claim = CP_CONTAINER_OF(at, struct memory_claim, waiting);
        size_t held_bytes = atomic_load(&pool->held_bytes);
        if (now_ms < pool->skipped_until_ms && claim->need.new_bytes >= pool->skipped_bytes)
            continue;
        bool exceeds = at == pool->waiting.next && is_gridlocked(pool, held_bytes);
        if (exceeds || fits_beside(claim, held_bytes)) {
            if (claim->owner != owner)
                return (struct memory_step){MEMORY_WAKE, .owner = claim->owner};
            if (grant(claim, exceeds ? SIZE_MAX : limit_for(claim))) {
                leave_queue(claim);
                pool->blocked_ms = 0;
                return (struct memory_step){MEMORY_GRANTED, .claim = claim};
            }
            note_refusal(claim);
        } else if (fits_beside(claim, num_excess(held_bytes, pool->stalled_bytes))) {
            return cut_largest(pool, 1, owner);
        } else if (now_ms >= pool->skipped_until_ms) {
            if (pool->blocked_ms == 0)
                pool->blocked_ms = now_ms;
            if (now_ms < pool->blocked_ms + BLOCKED_MS)
                break;
        }
        let_smaller_pass(claim, now_ms);
    }
    return (struct memory_step){.action = MEMORY_NOTHING};
}

struct memory_step client_memory_next(struct memory_budget *budget, void *owner, uint64_t now_ms)
{
    struct client_memory *m = &budget->clients;
    struct memory_step step = {.action = MEMORY_NOTHING};
    pthread_mutex_lock(&m->lock);
    /* The owner's own steps come first. Whoever is woken then wakes the next. */
    for (unsigned i = 0; i < POOLS && step.claim == NULL; i++) {
        struct memory_step next = next_of_pool(&m->pools[i], owner, now_ms);
        if (next.claim != NULL || step.action == MEMORY_NOTHING)
            step = next;
    }
    if (step.action == MEMORY_NOTHING && m->stalled_are_in_the_way) {
        step = cut_largest(m->pools, POOLS, owner);
        m->stalled_are_in_the_way = step.action == MEMORY_WAKE;
    }
    pthread_mutex_unlock(&m->lock);
    return step;
}
