/* expiry: the leader has the keys removed whose time is up: a command removes what is due at its
 * stamp, up to a limit, and several go at once if that is much. The same command trims kept history
 * by age, and keeps the lease clock running while nobody writes. Engine thread only. */
#pragma once

#include <stdint.h>

struct engine_env;
struct state_machine;
struct writes;

/* Once a turn, before the writes are submitted. */
void expiry_turn(const struct engine_env *env, const struct state_machine *state,
                 struct writes *writes);
/* When a turn is due for it, monotonic ns; UINT64_MAX: nothing expires, or not by this member. */
uint64_t expiry_deadline_ns(const struct engine_env *env, const struct state_machine *state,
                            const struct writes *writes);
