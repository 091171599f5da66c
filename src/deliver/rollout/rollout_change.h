/* The verdict of rollout --change: have the machines taken one change? No input or output.
 *
 * A job undoes the change after status 6, so that needs evidence: a machine that was well has
 * refused this change, or keeps failing on it and blames it. Silence is no evidence. Neither is a
 * machine's own trouble, nor a failure that began earlier or that a later change may have caused.
 *
 * A job goes on to production after status 0. So the change must still be in place, and a machine
 * that reads it must be current. If none reads it, any machine will do. Each other machine is
 * current or has an excuse: it was gone at the first look, runs without --watch, or has failed
 * since before the change. The rest is status 5. */
#pragma once

#include "deliver/rollout/rollout_states.h"

#define ROLLOUT_FAILING_MS 30000 /* a shorter failure may mend itself in the next round */

/* Set the first two fields, and zero the rest. */
struct rollout_change {
    bool fails_fast;
    struct span fence; /* the text of COPSE_FENCE: the locks that rollout runs in */
    json_t *gone;      /* the names of the machines that were gone at the first look */
    json_t *failing;   /* by name, since when a machine is failed on the change, in ms */
};

struct rollout_verdict {
    enum exit_status status;
    bool is_final;                          /* waiting is in vain */
    const struct rollout_machine *evidence; /* of EXIT_COMMAND */
    enum rollout_reach reach;               /* for the whole fleet */
    bool lacks_reader;                      /* that alone makes it EXIT_UNHEALTHY */
};

/* Judges one look at the reports, and sets each machine's `excuse` and `keeps_failing`. `now_ms` is
 * by the clock of `end_ms`. */
struct rollout_verdict rollout_change_judge(struct rollout_change *change,
                                            struct rollout_states *states, uint64_t now_ms);
void rollout_change_fini(struct rollout_change *change);
