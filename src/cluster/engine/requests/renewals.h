/* renewals: lets renewals of leases, and heartbeats, wait for each other, so that many share one
 * write of the log. One that comes alone goes at once. Engine thread only. */
#pragma once

#include "cluster/engine/common/mail_queue.h"

struct engine_env;
struct proposal;
struct state_machine;
struct writes;

struct renewals {
    const struct engine_env *env;
    const struct state_machine *state;
    struct writes *writes;
    struct mail_queue held; /* proposals */
    unsigned n_held;
    uint64_t next_ns; /* monotonic: when they go at the latest */
};

/* Takes P if it is a renewal that can wait. */
bool renewals_hold(struct renewals *r, struct proposal *p);
/* Once a turn, before anything can expire: lets all go if their time has come, if they are many, or
 * if the log is written anyway. */
void renewals_turn(struct renewals *r);
/* When a turn is due for it, monotonic; UINT64_MAX: nothing is held. */
uint64_t renewals_deadline_ns(const struct renewals *r);
