/* raise_level: gives a new cluster its feature level, and raises that of an old one to the lowest
 * that this release works with. Only `member finish-upgrade` goes further. announce_member.h
 * repeats the proposal until it is applied. Engine thread only. */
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
                         const struct member_reports *reports, struct writes *writes);
