/* dns: SRV records, which name the hosts and ports of a service, and why a look-up fails. */
#pragma once

#include "base/buf.h"
#include "base/check.h"

#define DNS_NAME_BYTES 1026 /* with the dot and the NUL at the end */
/* What ERR_NET means, for a message that has just named the server. */
#define DNS_SERVER_FAILS "it does not respond, or reports a failure"

struct dns_service {
    char host[DNS_NAME_BYTES]; /* without a dot at the end */
    unsigned port;
};

/* Asks the system's name servers for the SRV records of NAME, with the search list. *OUT has *N of
 * them, and is to be freed with mem_free. ERR_NOT_FOUND: there are none; ERR_NET: no server has an
 * answer now; ERR_MALFORMED. */
int dns_services(const char *name, struct dns_service **out, unsigned *n) CP_MUST_CHECK;
/* Looks up the addresses of HOST, and waits WAIT_MS at most. Returns 0 if it has one, ERR_NOT_FOUND
 * if it has none, and ERR_NET if no server has told in time. */
int dns_check_host(const char *host, int wait_ms) CP_MUST_CHECK;
/* Appends the name server that is asked first, as Go's messages name it: "10.0.0.1:53". */
void dns_add_server(struct buf *out);
