/* The founding id tells apart clusters that have the same cluster id and member ids, but different
 * pasts. Those ids follow from the flags, so members that start again without data get the same
 * ones. Members with different founding ids refuse each other. One without an id is let in.
 *
 * A member gets its id once, from the first of these sources:
 *   - A restore gives it a hash of the restored state.
 *   - The first entry that sets the feature level has a random number (state_machine.founding_id).
 *   - A member that has only a snapshot of that entry takes the id of any other member.
 *   - If all members have said that they are in that position, the leader takes the cluster id.
 * No source can give two members of one founding different ids. Engine thread only. */
#pragma once

#include "cluster/engine/engine.h"
#include "cluster/engine/member_reports.h"

struct founding {
    const struct engine_conf *conf;
    const struct state_machine *state;
    struct member_reports *reports;
    uint64_t id; /* 0: none yet */
    bool has_news;
};

/* Tells the other members the id, or that this member has data and no id. */
void founding_tell(const struct founding *f);
/* Returns whether the frame was such a message. */
bool founding_hear(struct founding *f, const struct frame *frame);
/* Two members that have lost their data must not elect each other while a third one has it. */
bool founding_forbids_vote(const struct founding *f, const struct peer_message *m);
/* Call before writes are answered. Returns true if a member of another founding is connected, which
 * happens if it called before both had their ids. */
bool founding_turn(struct founding *f);
