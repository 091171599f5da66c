/* enable_auth: a leader that has --auth-root-hash enables authentication whenever it is disabled.
 * Engine thread only. */
#pragma once

#include "base/span.h"

#include <stdint.h>

struct engine_env;
struct state_machine;
struct writes;

struct enable_auth {
    const struct engine_env *env;
    const struct state_machine *state;
    struct writes *writes;
    struct span root_hash; /* empty: nothing is done */
    uint64_t again_ms;     /* the next attempt is not made before */
};

/* Once a turn, before the writes are submitted. */
void enable_auth_turn(struct enable_auth *a);
/* When a turn is due for it, monotonic ms; UINT64_MAX: not by time. */
uint64_t enable_auth_deadline_ms(const struct enable_auth *a);
