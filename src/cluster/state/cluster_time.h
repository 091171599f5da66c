/* cluster_time: the time that TTLs are counted in. It runs on by itself, on the leader's clock of
 * the time since boot, and never jumps when a wall clock is stepped. What people are shown is this
 * time plus the wall offset, which is replicated state. The other members follow what the leader's
 * messages say, so that each of them can take over. A member that restarts within one boot still
 * knows the time. After a reboot it only guesses, until a leader has spoken to it, or until it
 * leads. Engine thread, except where said. */
#pragma once

#include "base/clock.h"

#include <stdatomic.h>
#include <stdbool.h>

/* A larger difference to the wall clock means that somebody has set that clock. A smaller one is
 * made up for slowly, as the kernel does. */
#define CLOCK_STEP_NS (60 * NS_PER_S)

struct cluster_time {
    const struct clock *clock;
    uint64_t boot_id;
    int64_t at_ns;             /* cluster time at boot_ns */
    uint64_t boot_ns;          /* time since boot, as all clock readings here */
    _Atomic int64_t offset_ns; /* any thread reads: cluster time minus time since boot */
    _Atomic int64_t
        wall_offset_ns; /* any thread reads: wall clock minus cluster time, replicated */
    bool known, leads;
    bool awaits_sync;  /* see cluster_time_awaits_sync */
    uint64_t start_ns; /* when this member started … */
    int64_t found_ns;  /* … and logged_ns then */
    int64_t stamp_ns;  /* newest stamp applied: the time is not before it */
    int64_t logged_ns; /* of the newest entry of the log, which may never be committed */
    int64_t heard_ns;  /* what the leader said … */
    uint64_t heard_at; /* … and when */
};

/* What a member finds on its disk when it starts. Entries of the log may never be committed, so
 * this binds nobody who knows better. */
struct time_found {
    int64_t stamp_ns;       /* newest in snapshot and log */
    int64_t wall_offset_ns; /* the same */
    int64_t logged_ns;      /* stamp of the log's last entry, which may never be committed */
    struct time_note note;
};

/* A start: takes the time from a note of this boot, or guesses it. */
void cluster_time_start(struct cluster_time *t, const struct clock *clock,
                        const struct time_found *found);
/* This member leads, or does not any more: its time counts, a guess too. */
void cluster_time_lead(struct cluster_time *t, bool leads);
/* A message says TIME_NS (0: nothing). The leader of this term is always believed. Another member
 * may have been cut off, and be ahead. It can only set a guess back, and the time stays a guess. */
void cluster_time_hear(struct cluster_time *t, int64_t time_ns, bool of_leader);
/* The time now, moved on. */
int64_t cluster_time_now(struct cluster_time *t);
/* The time now for others to go by; 0: this is a guess. */
int64_t cluster_time_known(struct cluster_time *t);
/* The log ends with an entry of that stamp: if this member leads, its time is not before it, so
 * that no stamp in a log is lower than one before it. */
void cluster_time_logged(struct cluster_time *t, int64_t stamp_ns);
/* A stamp is committed: the time is not before it. */
void cluster_time_saw(struct cluster_time *t, int64_t stamp_ns);
/* Any thread: the time now. */
int64_t cluster_time_peek(const struct cluster_time *t);

/* ---- the wall clock ---- */

/* How far this member's wall clock is ahead of the time that clients are shown. 0 while the wall
 * clock cannot be right. */
int64_t cluster_time_wall_lead(struct cluster_time *t);
/* As committed. */
void cluster_time_set_wall_offset(struct cluster_time *t, int64_t offset_ns);
/* Any thread. */
int64_t cluster_time_wall_offset(const struct cluster_time *t);
/* After a reboot only the wall clock tells for how long the machine was off, and it may be wrong
 * until the kernel calls it synchronized. True while that is awaited, and the time that has passed
 * can still be made up for with cluster_time_skip: no key has got a TTL since the start. */
bool cluster_time_awaits_sync(const struct cluster_time *t);
/* A key got a TTL, by an entry of that stamp. */
void cluster_time_gave_ttl(struct cluster_time *t, int64_t stamp_ns);
/* Moves the time ahead, and with it the end of every TTL closer. */
void cluster_time_skip(struct cluster_time *t, int64_t ns);
/* What to note for the next start, except whether it is confirmed; all 0 while the time is a guess.
 */
struct time_note cluster_time_note(const struct cluster_time *t);
/* Whether clients are shown the time of a synchronized clock. Asks the kernel. */
bool cluster_time_is_confirmed(const struct cluster_time *t);
