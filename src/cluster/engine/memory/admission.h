/* Admission: the leader decides about each write before it logs it.
 *
 *   refuse   it would grow the data beyond what the member with the least room can hold. Only
 *            the workers of queues get a little more
 *   compact  kept history is in its way: it waits for a command that drops the oldest changes
 *   wait     too much is on its way, or a snapshot is behind. A trickle of small writes still
 *            passes, so that leases and leader keys survive
 *
 * Far from all limits, one look grants credit for many writes. Engine thread only. */
#pragma once

#include "cluster/engine/memory/memory_use.h"

enum admission_verdict { ADMISSION_ACCEPT, ADMISSION_WAIT, ADMISSION_COMPACT, ADMISSION_REFUSE };

struct admission {
    const struct memory_use *use;
    uint64_t credit_bytes;              /* may pass without a look */
    uint64_t trickle_bytes, trickle_ms; /* left for small writes, until that time */
    /* Growth by accepted writes that may not be applied yet. The older sum ends with that entry. */
    uint64_t growth_bytes, older_growth_bytes, older_index;
    /* The last compaction. No other is asked for until it is applied, or that time has come. */
    struct past_op compaction; /* its key is valid only until the next command is applied */
    unsigned compacted_rule;   /* its position among the rules */
    uint64_t compaction_ms;
};

/* AHEAD_BYTES: log_entry_bytes of what was accepted and is not in the log yet.
 * A refusal fills WHY. May mark COMMAND memory_full. ADMISSION_COMPACT means to wait, and to log
 * a->compaction. */
enum admission_verdict admission_judge(struct admission *a, struct blob *command,
                                       uint64_t ahead_bytes, struct memory_shortage *why);
/* Makes the next write take a look, because another leader may have used the room. */
void admission_drop_credit(struct admission *a);
/* Appends the figures and the remedy, for the client. Any member. */
void admission_explain(const struct admission *a, const struct memory_shortage *why,
                       struct buf *out);
