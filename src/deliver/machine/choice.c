/* Which version belongs on this machine: see choice.h. */
#include "deliver/machine/machine_priv.h"

static bool allows_trial(const struct machine *m)
{
    if (!m->has_inputs || m->newest.trial_id == 0)
        return false;
    if (m->newest.trial_id == m->saved.trial.id)
        return machine_has_open_trial(&m->saved);
    /* A trial is compared with the files in place, so bad ones go first. If they cannot, the trial
     * may be the fix. */
    return m->saved.standing != STANDING_BAD || machine_is_stuck(m);
}

static bool allows_newest(const struct machine *m)
{
    const struct saved_state *saved = &m->saved;
    bool has_failed =
        saved->suspect.verdict == VERDICT_AGAIN || saved->unchecked.version == m->newest.version;
    bool is_before_retry = m->retry_ms != MACHINE_NEVER && m->round.began_ms < m->retry_ms;

    /* Live data can change often. They must not show the service bad content each time. */
    if (has_failed && is_before_retry && saved->standing == STANDING_PROVEN)
        return false;
    return m->has_inputs && !machine_waits_for_boot(m, m->round.began_ms) &&
           !machine_is_proven_shift(saved) && saved->suspect.verdict != VERDICT_REFUSED;
}

static bool allows_saved(const struct machine *m)
{
    return m->saved.standing == STANDING_BAD && m->saved.way_back != WAY_BACK_NONE;
}

static bool allows_proven(const struct machine *m)
{
    bool has_new_live = m->rules.has_live && m->live != m->newest.live;

    if (allows_saved(m))
        return true;
    if (m->saved.way_back != WAY_BACK_PROVEN || !m->has_inputs)
        return false;
    /* If it is in place, only live data are a reason to render it. And if it is also the newest
     * version, that choice has just failed with the same data. */
    return m->saved.standing != STANDING_PROVEN ||
           (has_new_live && m->saved.version != m->newest.version);
}

enum choice choice_next(const struct machine *m, enum choice first)
{
    if (first <= CHOICE_TRIAL && allows_trial(m))
        return CHOICE_TRIAL;
    if (m->saved.standing == STANDING_TRIAL) /* it becomes bad when the trial ends */
        return CHOICE_NONE;
    if (first <= CHOICE_NEWEST && allows_newest(m))
        return CHOICE_NEWEST;
    if (first <= CHOICE_PROVEN && allows_proven(m))
        return CHOICE_PROVEN;
    return first <= CHOICE_SAVED && allows_saved(m) ? CHOICE_SAVED : CHOICE_NONE;
}
