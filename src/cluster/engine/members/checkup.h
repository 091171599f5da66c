/* Checkup: finds those ailments of this member (common/condition.h) that change what the engine
 * serves, and decides how a sick member refuses.
 *
 * Clients such as Patroni retry an error at the same member, and leave only one whose connection
 * fails. So a member that cannot do the work turns the request away: it sends its error at once,
 * and breaks the response off. Clients then repeat the request elsewhere, so a write is turned away
 * only if it was never proposed. If the other members would do no better, the error is whole.
 *
 * A member without a leader cannot tell whether the others have one. It holds its refusal of a read
 * until the request's time is up, as etcd does, unless the client is known to move on.
 *
 * Engine thread, unless marked. */
#pragma once

#include "cluster/engine/common/condition.h"

#include <stdatomic.h>

struct checkup {
    const struct engine_env *env;
    const struct disk_log *log;
    const struct state_machine *state;
    struct member_reports *reports;
    atomic_uint found;            /* the ailments that only a turn can find */
    atomic_bool turns_reads_away; /* any thread: see engine_turns_reads_away */
    uint64_t lost_ms;             /* since when there is no leader; 0: there is one */
    uint64_t outage_ms;           /* since OUTAGE_BEGINS or OUTAGE_LONG; 0: there is no outage */
};

/* An outage is a time in which what this member knows may be old. */
enum outage_news {
    OUTAGE_NO_NEWS,
    OUTAGE_BEGINS,
    OUTAGE_LONG, /* after each LIMIT_WATCH_LEADERLESS_S */
};

enum outage_news checkup_turn(struct checkup *c);
/* When a turn is due for it, in monotonic time, or UINT64_MAX. */
uint64_t checkup_deadline_ms(const struct checkup *c);

/* Any thread. This is cheap; engine_condition adds the ailments that take a lock or a clock. */
unsigned checkup_condition(const struct checkup *c);

/* False if a write must not be proposed. A member that is behind would not see it commit, so its
 * client would repeat it. A follower with a full disk therefore forwards writes only while it
 * keeps up, and a majority has room. */
bool checkup_takes_writes(const struct checkup *c);
/* False if most voters are known to be failing, so that a client gains nothing by leaving. */
bool checkup_others_can_serve(const struct checkup *c);
