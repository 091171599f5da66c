/* Which version belongs on this machine. Pure, and without a state of its own.
 *
 * A round goes down the list of choices, and takes the first one that is allowed. If that fails its
 * rendering or its check, the round takes the next. If none is left, the files stay.
 *
 *     1. The version of a trial, while this machine is a canary and has not failed.
 *     2. The newest version, unless its rendering, check or bake has failed.
 *     3. The last proven version.
 *     4. The saved copy of the files.
 *
 * So going back, a live change, a trial and a repair are all the same round. For example, a verdict
 * rules out the newest version, and the next round arrives at the proven one. */
#pragma once

struct machine;

/* Each version is rendered with the newest live data that the machine has seen. */
enum choice {
    CHOICE_TRIAL,
    CHOICE_NEWEST,
    CHOICE_PROVEN,
    CHOICE_SAVED, /* the files of the way back, as they were */
    CHOICE_NONE,
};

/* Returns the first allowed choice from `first` on. */
enum choice choice_next(const struct machine *m, enum choice first);
