/* Data may take four fifths of the limit less a fixed reserve, and at least a quarter. */
#include "base/memory/memory_budget.h"

#include "base/clock.h"
#include "base/mem.h"
#include "base/memory/memory.h"
#include "base/memory/memory_advice.h"
#include "base/num.h"

#include <inttypes.h>

#define RESERVE_BYTES   (56 * MIB)
#define CEILING_PERCENT 95
/* Of the ceiling: the data limit is lowered above the first, and restored below the second. */
#define CROWDED_PERCENT  95
#define RELIEVED_PERCENT 90
/* Of the ceiling: early enough for stalled watchers to release memory before a write is refused. */
#define SHORT_PERCENT 80
#define TRIM_PAUSE_MS 100
#define SHORT_MS      2000
/* Of the limit: so much may be claimed between two measurements. */
#define UNMEASURED_PARTS 64

#define OVERRUN_MS            2000
#define OVERRUN_RESERVE_BYTES (16 * MIB)

void memory_budget_init(struct memory_budget *budget, uint64_t limit_bytes)
{
    *budget = (struct memory_budget){.limit_bytes = limit_bytes,
                                     .spare_bytes = memory_spare(limit_bytes, 0),
                                     .least_limit_bytes = limit_bytes,
                                     .least_spare_bytes = memory_spare(limit_bytes, 0),
                                     .free_bytes = memory_spare(limit_bytes, 0),
                                     .peers_free_bytes = UINT64_MAX,
                                     .data_limit_bytes = memory_data_limit(limit_bytes)};
    client_memory_init(&budget->clients);
}

uint64_t memory_data_limit(uint64_t limit_bytes)
{
    return num_max(num_excess(limit_bytes / 5 * 4, RESERVE_BYTES), limit_bytes / 4);
}

uint64_t memory_spare(uint64_t limit_bytes, uint64_t data_bytes)
{
    return limit_bytes - num_min(MEMORY_PROGRAM_BYTES, limit_bytes / 2) -
           num_min(data_bytes, memory_data_limit(limit_bytes));
}

/* The reverse: a limit that accepts DATA_BYTES, in whole MiB. */
static uint64_t memory_needed(uint64_t data_bytes)
{
    uint64_t bytes = num_min(((data_bytes + RESERVE_BYTES) / 4 + 1) * 5, data_bytes * 4);
    return num_max((bytes / MIB + 1) * MIB, MEMORY_LIMIT_MIN);
}

int memory_too_small(const struct memory_budget *budget, uint64_t data_bytes, struct err *e)
{
    uint64_t needed_bytes = num_max(memory_needed(data_bytes), budget->limit_bytes / 4 * 5);
    return err_set(e, ERR_FULL,
                   "the data needs about %" PRIu64 "M of memory, and the limit is %" PRIu64
                   "M: " MEMORY_ADVICE ". Check the limit of its container, unit or ulimit",
                   needed_bytes / MIB, budget->limit_bytes / MIB);
}

uint64_t memory_ceiling_of(uint64_t limit_bytes)
{
#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
    (void)limit_bytes;
    return UINT64_MAX; /* most of the resident memory is the sanitizer's */
#else
    return limit_bytes / 100 * CEILING_PERCENT;
#endif
}

uint64_t memory_ceiling(const struct memory_budget *budget)
{
    return budget != NULL ? memory_ceiling_of(budget->limit_bytes) : UINT64_MAX;
}

static uint64_t set_free_bytes(struct memory_budget *budget, uint64_t size_bytes)
{
    uint64_t bytes = num_excess(memory_ceiling(budget) / 100 * RELIEVED_PERCENT, size_bytes);
    atomic_store(&budget->free_bytes, bytes);
    return bytes;
}

/* Returns false if the heap has just been trimmed already. */
static bool trim(struct memory_budget *budget)
{
    if (clock_mono_ms() < atomic_load(&budget->next_trim_ms))
        return false;
    mem_trim();
    atomic_store(&budget->next_trim_ms, clock_mono_ms() + TRIM_PAUSE_MS);
    return true;
}

static uint64_t size_now(const struct memory_budget *budget)
{
    return memory_resident() + atomic_load(&budget->promised_bytes);
}

void memory_budget_note_use(struct memory_budget *budget, uint64_t bytes)
{
    uint64_t unmeasured_bytes = atomic_fetch_add(&budget->unmeasured_bytes, bytes) + bytes;
    if (unmeasured_bytes < budget->limit_bytes / UNMEASURED_PARTS)
        return;
    atomic_store(&budget->unmeasured_bytes, 0);
    if (set_free_bytes(budget, size_now(budget)) == 0 && trim(budget))
        set_free_bytes(budget, size_now(budget));
}

void memory_budget_measured(struct memory_budget *budget, uint64_t resident_bytes,
                            uint64_t data_bytes)
{
    uint64_t ceiling_bytes = memory_ceiling(budget);
    uint64_t usual_bytes = memory_data_limit(budget->limit_bytes);
    bool lowered = atomic_load(&budget->data_limit_bytes) < usual_bytes;
    resident_bytes += atomic_load(&budget->promised_bytes);
    if (set_free_bytes(budget, resident_bytes) > 0)
        atomic_store(&budget->data_limit_bytes, usual_bytes);
    else if (resident_bytes > ceiling_bytes / 100 * CROWDED_PERCENT && !lowered)
        atomic_store(&budget->data_limit_bytes, num_min(usual_bytes, data_bytes));
    atomic_store(&budget->exhausted, resident_bytes > ceiling_bytes);
}

size_t memory_for_watchers(const struct memory_budget *budget)
{
    size_t least_bytes = memory_share(budget, SHARE_WATCHERS);
    if (budget == NULL || memory_is_short(budget))
        return least_bytes;
    size_t free_bytes = (size_t)atomic_load(&budget->free_bytes);
    return num_max(least_bytes, num_min(free_bytes / 2, memory_share(budget, SHARE_BURST)));
}

size_t memory_for_unsent(const struct memory_budget *budget, unsigned connections)
{
    uint64_t all_bytes = memory_share(budget, SHARE_UNSENT) + budget->beyond_limit_bytes;
    size_t bytes = MEMORY_UNSENT_MAX_BYTES;
    if (atomic_load(&budget->queued_bytes) < all_bytes / MEMORY_UNSENT_FREE_PART)
        return bytes;
    while (bytes > MEMORY_UNSENT_MIN_BYTES && bytes * connections > all_bytes)
        bytes /= 2;
    return bytes;
}

size_t memory_write_most(const struct memory_budget *budget)
{
    return budget != NULL ? (size_t)(atomic_load(&budget->least_spare_bytes) / 4 * 3) : SIZE_MAX;
}

static uint64_t margin_above_ceiling(uint64_t limit_bytes)
{
    return limit_bytes / 100 * (100 - CEILING_PERCENT);
}

/* A larger estimate can be further off, so it may use less of the margin. */
static bool fits_now(struct memory_budget *budget, uint64_t bytes)
{
    uint64_t margin_bytes = margin_above_ceiling(budget->limit_bytes);
    uint64_t usable_bytes = num_min(margin_bytes, num_excess(2 * margin_bytes, bytes));
    uint64_t size_bytes = size_now(budget) + bytes;
    if (size_bytes > memory_ceiling(budget) / 100 * SHORT_PERCENT)
        atomic_store(&budget->short_until_ms, clock_mono_ms() + SHORT_MS);
    return num_excess(size_bytes, usable_bytes) <= memory_ceiling(budget);
}

bool memory_has_room(struct memory_budget *budget, uint64_t bytes)
{
    return budget == NULL || bytes <= MEMORY_HOLD_SMALL || fits_now(budget, bytes) ||
           (trim(budget) && fits_now(budget, bytes));
}

/* The reports of the peers do not show the latest writes yet, so these count as if they still
 * had their memory. Each further write halves that, because a peer applies them one by one. */
bool memory_admit_write(struct memory_budget *budget, uint64_t bytes)
{
    if (budget == NULL || bytes <= margin_above_ceiling(atomic_load(&budget->least_limit_bytes)))
        return memory_has_room(budget, bytes);
    uint64_t now_ms = clock_mono_ms(), unreported_bytes = 0;
    if (now_ms < atomic_load(&budget->unreported_until_ms))
        unreported_bytes = atomic_load(&budget->unreported_bytes);
    if (!memory_has_room(budget, bytes) ||
        bytes + unreported_bytes > atomic_load(&budget->peers_free_bytes))
        return false;
    atomic_store(&budget->unreported_bytes, bytes + unreported_bytes / 2);
    atomic_store(&budget->unreported_until_ms, now_ms + MEMORY_REPORTED_S * UINT64_C(1000));
    return true;
}

bool memory_stays_within_limit(struct memory_budget *budget, uint64_t bytes)
{
    if (memory_ceiling(budget) == UINT64_MAX)
        return true;
    uint64_t most_bytes = num_excess(budget->limit_bytes, bytes);
    return memory_resident() <= most_bytes || (trim(budget) && memory_resident() <= most_bytes);
}

bool memory_admit_event(struct memory_budget *budget, uint64_t bytes)
{
    if (!memory_stays_within_limit(budget, bytes)) {
        atomic_store(&budget->overrun_until_ms, clock_mono_ms() + OVERRUN_MS);
        return false;
    }
    return !memory_is_overrun(budget) ||
           memory_stays_within_limit(budget, bytes + OVERRUN_RESERVE_BYTES);
}

bool memory_is_overrun(const struct memory_budget *budget)
{
    return budget != NULL && clock_mono_ms() < atomic_load(&budget->overrun_until_ms);
}

bool memory_is_short(const struct memory_budget *budget)
{
    return budget != NULL && clock_mono_ms() < atomic_load(&budget->short_until_ms);
}
