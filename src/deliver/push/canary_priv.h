/* Shared by canary_waves.c, which chooses the machines, and canary.c, which follows them. */
#pragma once

#include "deliver/push/canary.h"

/* Sets of standings. */
#define STANDING(name) (1U << (name))
#define PENDING        (STANDING(FLEET_ASKED) | STANDING(FLEET_LEAVING) | STANDING(FLEET_TRYING))
#define HAS_CHANGE                                                                                 \
    (STANDING(FLEET_TRYING) | STANDING(FLEET_PASSED) | STANDING(FLEET_FAILED) |                    \
     STANDING(FLEET_STOPPED))

static inline bool canary_is_in(const struct fleet_machine *machine, unsigned standings)
{
    return (STANDING(machine->standing) & standings) != 0;
}

size_t canary_count_chosen(const struct canary *c, unsigned standings);
/* Appends the line "NAME WORDS: REASON". The reason may be "". */
void canary_say(struct buf *out, const struct fleet_machine *machine, const char *words,
                const char *reason);
/* Ends the trial without writing. The caller appends the reason to the result. */
struct buf *canary_give_up(struct canary *c, enum exit_status status);

/* Finds the machines of --canary-on. Gives up if the fleet cannot try the change, or needs too many
 * machines for it. */
void canary_check_fleet(struct canary *c);
void canary_begin_wave(struct canary *c, uint64_t now_ms);
/* Asks the machines that the wave lacks, begins the next wave, or lets the change be written. */
void canary_advance(struct canary *c, uint64_t now_ms);
/* Appends a warning if the change will end an edit by hand on that machine, or may do so. */
void canary_warn_of_edits(struct buf *out, const struct fleet *fleet,
                          const struct fleet_machine *machine);
