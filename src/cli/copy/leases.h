/* leases: the keys that have a lease on the server, and its time to live. */
#pragma once

#include "cli/common/client.h"

struct leases {
    struct lease_key *keys; /* by key */
    size_t count;
};

/* A server without leases has none. 0, or an error with F set. */
int leases_fetch(struct client *c, struct leases *out, struct fail *f) CP_MUST_CHECK;
/* The seconds of KEY's lease; 0: it has none. */
uint64_t leases_ttl_s(const struct leases *l, struct span key);
void leases_fini(struct leases *l);
