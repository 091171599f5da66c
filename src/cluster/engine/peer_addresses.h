/* peer_addresses: whom the wire is to talk to, and where they are. Engine thread only. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

struct engine_conf;
struct engine_env;
struct known_members;

struct peer_addresses {
    const struct engine_env *env;
    const struct engine_conf *conf; /* the members that this one was told of at its start */
    const struct known_members *members;
    uint64_t changes; /* those of members that the wire knows of */
    bool again;       /* the wire forgot them all */
};

/* Once a turn: tells the wire, when something has changed. */
void peer_addresses_turn(struct peer_addresses *l);
/* Closes all streams to the others; the next turn opens new ones. */
void peer_addresses_reconnect(struct peer_addresses *l);
