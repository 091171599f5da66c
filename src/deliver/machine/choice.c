/* Which version belongs on this machine: see choice.h. */
#include "deliver/machine/choice.h"

static bool allows_trial(const struct choice_facts *facts)
{
    const struct machine_memory *memory = facts->memory;

    if (facts->newest_version == 0 || facts->trial_id == 0)
        return false;
    if (facts->trial_id == memory->trial.id)
        return machine_has_open_trial(memory);
    /* A trial is compared with the files in place, so bad ones go first. If they cannot, the trial
     * may be the fix. */
    return memory->standing != STANDING_BAD || facts->is_stuck;
}

static bool allows_newest(const struct choice_facts *facts)
{
    return facts->newest_version != 0 && !facts->newest_must_wait &&
           !machine_is_proven_turn(facts->memory) &&
           facts->memory->suspect.verdict != VERDICT_REFUSED;
}

static bool allows_saved(const struct choice_facts *facts)
{
    return facts->memory->standing == STANDING_BAD && facts->memory->way_back != WAY_BACK_NONE;
}

static bool allows_proven(const struct choice_facts *facts)
{
    const struct machine_memory *memory = facts->memory;

    if (allows_saved(facts))
        return true;
    if (memory->way_back != WAY_BACK_PROVEN || facts->newest_version == 0)
        return false;
    /* If it is in place, only live data are a reason to render it. And if it is also the newest
     * version, that choice has just failed with the same data. */
    return memory->standing != STANDING_PROVEN ||
           (facts->has_new_live && memory->version != facts->newest_version);
}

enum choice choice_next(const struct choice_facts *facts, enum choice first)
{
    if (first <= CHOICE_TRIAL && allows_trial(facts))
        return CHOICE_TRIAL;
    if (facts->memory->standing == STANDING_TRIAL) /* it becomes bad when the trial ends */
        return CHOICE_NONE;
    if (first <= CHOICE_NEWEST && allows_newest(facts))
        return CHOICE_NEWEST;
    if (first <= CHOICE_PROVEN && allows_proven(facts))
        return CHOICE_PROVEN;
    return first <= CHOICE_SAVED && allows_saved(facts) ? CHOICE_SAVED : CHOICE_NONE;
}
