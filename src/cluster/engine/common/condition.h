/* The condition of a member is the set of its ailments: bits of enum ailment, or 0 if it is sound.
 * One table says what each ailment leads to, and doc/monitor.md shows it. Whoever decides by the
 * member's health asks for an effect, and keeps no list of ailments. Pure. */
#pragma once

#include "cluster/wire/member_report.h"

#include <stddef.h>

#define CONDITION_LATE_S 15

enum ailment {
    AILMENT_OTHER_DATA = 1 << 0,
    AILMENT_LOADING = 1 << 1,     /* it has freed its tree to load the leader's snapshot */
    AILMENT_NO_LEADER = 1 << 2,   /* or none that can reach a majority */
    AILMENT_CUT_OFF = 1 << 3,     /* it has had no leader for as long as a request may wait */
    AILMENT_STARTING = 1 << 4,    /* see engine_is_ready and engine_is_current */
    AILMENT_NO_ACCOUNTS = 1 << 5, /* it needs accounts, and the cluster has none yet */
    AILMENT_UNHEARD = 1 << 6,     /* it hears its leader, but cannot call it */
    AILMENT_STALLED = 1 << 7,     /* it is late, for a reason that keeps it from catching up */
    AILMENT_LATE = 1 << 8,        /* it has lacked a committed write for CONDITION_LATE_S */
    AILMENT_LOG_GONE = 1 << 9,
    AILMENT_DISK_HANGS = 1 << 10,
    AILMENT_DISK_FULL = 1 << 11,
    AILMENT_SLOW_DISK = 1 << 12,
};

enum effect {
    /* The two checks of /readyz. If either fails, clients and proxies prefer another member. */
    EFFECT_FAILS_LEADER_CHECK = 1 << 0,
    EFFECT_FAILS_LOG_CHECK = 1 << 1,
    EFFECT_UNREADY = EFFECT_FAILS_LEADER_CHECK | EFFECT_FAILS_LOG_CHECK,
    EFFECT_UNHEALTHY = 1 << 2, /* /health fails, on which people restart a member */
    /* The member's state in /v2/status. */
    EFFECT_SHOWS_STARTING = 1 << 3,
    EFFECT_SHOWS_FAILING = 1 << 4,
    /* What the engine does not serve. */
    EFFECT_NO_WRITES = 1 << 5,
    EFFECT_ONLY_FORWARDS = 1 << 6, /* see checkup_takes_writes */
    EFFECT_NO_QUORUM_READS = 1 << 7,
    EFFECT_OUTAGE = 1 << 8,     /* no watches, except those that outlast an outage */
    EFFECT_NO_WATCHES = 1 << 9, /* not even those */
};

struct ailment_row {
    enum ailment ailment;
    unsigned effects;
    const char *name;   /* for /metrics */
    const char *reason; /* for people */
};

/* Ends with a row without a name. Of several ailments, the first explains most. */
extern const struct ailment_row condition_table[];

/* Returns the first ailment of CONDITION that has one of EFFECTS, or NULL. */
const struct ailment_row *condition_find(unsigned condition, unsigned effects);

static inline bool condition_has(unsigned condition, unsigned effects)
{
    return condition != 0 && condition_find(condition, effects) != NULL;
}

const char *condition_reason(enum ailment ailment);

/* The ailments that a report can tell. Released members take every bit of a report for a failure,
 * so the other ailments have none. */
unsigned condition_of_report(const struct member_report *report);
