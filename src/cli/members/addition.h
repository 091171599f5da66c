/* addition: what `member add` prints once the cluster has accepted the new member. `members` is the
 * list that includes it. */
#pragma once

#include "client/session/session.h"

#include <jansson.h>

struct addition {
    const char *id, *name, *peer_url;
    unsigned client_port; /* 0 if the user has named none */
};

/* Call it before the addition. Returns ERR_USAGE with the reason in `why` if a member on the same
 * host has the client port. */
int addition_check_client_port(const json_t *members, const struct addition *new,
                               struct buf *why) CP_MUST_CHECK;
/* Prints the variables that etcdctl prints. */
void addition_print_variables(const json_t *members, const char *id, const char *name);
/* Says on standard error how to start the new member, and warns of addresses that cannot work.
 * `has_variables` tells whether the variables were printed. */
void addition_advise(struct session *s, const json_t *members, const struct addition *new,
                     bool has_variables);
/* Returns the member that listens on PORT of the host of HOST_URL, or NULL. */
const json_t *addition_find_owner(const json_t *members, const char *host_url, unsigned port);
