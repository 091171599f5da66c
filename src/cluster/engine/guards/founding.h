/* The founding id tells apart two clusters that were started with the same flags. Cluster id and
 * member ids follow from the flags, so members that start again without data get the same ones.
 * Members with different founding ids refuse each other. A member without an id is let in.
 *
 * A member gets its id once, in the first of these ways that applies:
 *   - A restore sets it to a hash of the restored state.
 *   - The member applies the first entry that sets the feature level, and takes a random number
 *     from that entry (state_machine.founding_id).
 *   - The entry is hidden in a snapshot. The member then takes the id of any other member.
 *   - All members say that they have data and no id. The leader then takes the cluster id.
 * All members of one founding therefore get the same id. Engine thread only. */
#pragma once

#include "cluster/engine/common/conf.h"
#include "cluster/engine/members/member_reports.h"

struct founding {
    const struct engine_conf *conf;
    const struct state_machine *state;
    struct member_reports *reports;
    uint64_t id;   /* 0: none yet */
    bool has_news; /* an id was heard or found since the last turn */
};

/* Tells the other members the id, or that this member has data and no id. */
void founding_tell(const struct founding *f);
/* Takes note of a FRAME_FOUNDING. */
void founding_hear(struct founding *f, const struct frame *frame);
/* Two members that have lost their data must not elect each other while a third one has it. */
bool founding_forbids_vote(const struct founding *f, const struct peer_message *m);
/* Call before writes are answered. Returns true if a member with another id is connected. That
 * happens if it connected while one of the two had no id yet. */
bool founding_turn(struct founding *f);
