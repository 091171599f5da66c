/* peer_addresses: whom the wire is to talk to, and where they are. Engine thread only.
 *
 * The table of members tells. But a member that was down may not know where its leader is now, and
 * can learn it only from that leader. So a stream names its sender's URLs, and the log entry as of
 * which they hold. Until this member has applied that entry, it tries them after those it knows. */
#pragma once

#include "base/blob.h"
#include "base/proto/limits.h"

#include <stdbool.h>
#include <stdint.h>

struct engine_conf;
struct engine_env;
struct state_machine;

struct named_urls {
    uint64_t id, index;
    struct blob *urls; /* owned; separated by commas */
};

struct peer_addresses {
    const struct engine_env *env;
    const struct engine_conf *conf; /* the members that this one was told of at its start */
    const struct state_machine *state;
    uint64_t changes; /* those of members that the wire knows of */
    bool again;       /* the wire must be told, though the table is the same */
    unsigned n_named;
    struct named_urls named[LIMIT_PEER_SENDERS];
};

/* A stream of the member ID has named its URLS, as of the log entry INDEX. Copies them. */
void peer_addresses_hear(struct peer_addresses *l, uint64_t id, uint64_t index, struct span urls);
/* Once a turn: tells the wire, when something has changed. */
void peer_addresses_turn(struct peer_addresses *l);
/* Closes all streams to the others; the next turn opens new ones. */
void peer_addresses_reconnect(struct peer_addresses *l);
void peer_addresses_fini(struct peer_addresses *l);
