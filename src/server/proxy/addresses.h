/* addresses: where this proxy listens, so that it does not call itself. */
#pragma once

#include "base/check.h"

#include <stdbool.h>
#include <sys/socket.h>

#define ADDRESSES_MAX 256

struct addresses {
    unsigned n;
    struct sockaddr_storage all[ADDRESSES_MAX];
};

/* Those of the sockets FDS. */
void addresses_take(struct addresses *a, const int *fds, unsigned n);
/* Would a connection to TO come out at one of A? */
bool addresses_lead_to(const struct addresses *a, const struct sockaddr *to);
