/* raise_level: gives a new cluster its feature level, and raises that of an old one to
 * FEATURE_LEVEL_USED. Only `member finish-upgrade` goes further.
 *
 * A member that cannot read a level exits when it gets the entry, and the level never falls. So
 * the rise needs proof of every member, and that is its open stream: one that reads less is refused
 * (server/peer/incoming_request.c). A member that is down, or has never called, may run any
 * version, whatever it has reported before. Only the leader decides, because a follower may not
 * know of all members yet. Until then, the API refuses what needs more than FEATURE_LEVEL_BASE.
 *
 * announce_member.h repeats the attempt until the level is applied. Engine thread only. */
#pragma once

#include <stdbool.h>

struct engine_env;
struct member_reports;
struct state_machine;
struct writes;

/* Whether this member leads, and cannot tell yet whether the cluster has a level. */
bool raise_level_must_wait(const struct engine_env *env, const struct state_machine *state);
/* Proposes the levels that the cluster lacks, if any. Do not call it while it must wait. */
void raise_level_propose(const struct engine_env *env, const struct state_machine *state,
                         struct member_reports *reports, struct writes *writes);
