/* Which version belongs on this machine. Pure, and without a state of its own.
 *
 * A round goes down the list of choices, and takes the first one that is allowed. If that fails its
 * rendering or its check, the round takes the next. If none is left, the files stay.
 *
 * So going back, a live change, a trial and a repair are all the same round. For example, a verdict
 * rules out the newest version, and the next round arrives at the proven one. */
#pragma once

#include "deliver/machine/memory.h"

/* Each version is rendered with the newest live data that the machine has seen. */
enum choice {
    CHOICE_TRIAL,
    CHOICE_NEWEST,
    CHOICE_PROVEN,
    CHOICE_SAVED, /* the files of the way back, as they were */
    CHOICE_NONE,
};

struct choice_facts {
    const struct machine_memory *memory;
    uint64_t newest_version; /* 0 if its inputs are not at hand */
    uint64_t trial_id;       /* of the trial that has chosen this machine, or 0 */
    bool newest_must_wait;   /* it has failed, and the time for another attempt has not come */
    bool has_new_live;       /* the files in place may lack the newest live data */
    bool is_stuck;           /* the last round could not replace files that must not stay */
};

/* Returns the first allowed choice from `first` on. */
enum choice choice_next(const struct choice_facts *facts, enum choice first);
