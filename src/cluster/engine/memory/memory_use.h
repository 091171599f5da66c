/* Memory use: keeps this member within its budget (base/memory/memory_budget.h). It follows the
 * size of the data, sets the shares from it, and notices when the log or old versions outgrow
 * theirs. Engine thread only. */
#pragma once

#include "cluster/engine/disk/snapshot.h"
#include "cluster/engine/members/member_reports.h"

#define MEMORY_LOOK_BYTES 65536 /* of log between two looks, at most */
/* A value on its way is a body, a command, a log record, a node, an event and a response. */
#define COPIES_OF_A_WRITE 8

struct memory_use {
    const struct engine_env *env;
    const struct engine_conf *conf;
    struct state_machine *state;
    struct member_reports *reports;
    struct snapshotter *snapshots;
    uint64_t look_ms, look_log_bytes; /* the next look is due at either */
    uint64_t blocked_ms;              /* since when readers' pins are in the way; 0: they are not */
    bool warned;
    /* Until a snapshot or a reader ends: */
    bool slows_writes; /* a leader takes only a trickle of small writes */
    bool pauses_log;   /* a follower takes no entries */
};

/* Sets the shares for the present size of the data. */
void memory_use_divide(struct memory_use *use);
/* Does all of it, at the end of a turn in which a look is due. */
void memory_use_look(struct memory_use *use);
/* Whether a follower must leave out the entries of the message in F, which the leader repeats. */
bool memory_use_pauses_log(const struct memory_use *use, const struct frame *f);
/* Makes a look due, because a snapshot has ended or has replaced the data. */
void memory_use_want_look(struct memory_use *use);
/* When a turn is due for it, monotonic ms; UINT64_MAX: not by time. */
static inline uint64_t memory_use_deadline_ms(const struct memory_use *use)
{
    return use->slows_writes ? use->look_ms : UINT64_MAX;
}
