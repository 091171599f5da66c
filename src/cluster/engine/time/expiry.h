/* expiry: the leader writes the commands that remove expired keys. One command removes a limited
 * number of the keys that are due at its stamp, so the leader writes several if many are due. The
 * same command trims kept history by age, and keeps the lease clock running while nobody writes.
 * Engine thread only. */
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
