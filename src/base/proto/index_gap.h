/* index_gap: how far the index jumps when some of the newest data may be lost, so that no index is
 * used twice. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

/* A restore and --force-new-cluster raise the index by one to two of these, at random. */
#define INDEX_GAP UINT64_C(100000000)
/* Two restores of one backup are further apart than this in 998 of 1000 cases. */
#define INDEX_JUMP_MIN (INDEX_GAP / 1000)

/* Whether a store may have lost data between two linearizable reads that returned these indexes.
 * On a restored store, very many writes look the same as another restore. */
static inline bool index_gap_lies_between(uint64_t before, uint64_t after)
{
    return after < before || (after >= INDEX_GAP && after - before > INDEX_JUMP_MIN);
}
