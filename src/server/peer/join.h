/* join: what the members that run already say about who is in their cluster. For the start of a
 * member, before there is an engine. */
#pragma once

#include "cluster/membership/remote_members.h"
#include "net/call/trust.h"

struct join_answer {
    int rv; /* 0: remote is filled in (remote_members_fini); else err says why not */
    struct remote_members remote;
    struct span from; /* the URL that answered */
    struct err err;
    bool is_silent; /* no server has responded at any URL, not even with an error */
};

/* Asks all members of WHO at once, each by one URL after the other until one answers; waits for
 * all, JOIN_ASK_MS for each URL at most. */
#define JOIN_ASK_MS 2000L
void join_ask(const struct founder *const *who, unsigned n, const struct peer_trust *trust,
              struct join_answer *out);
