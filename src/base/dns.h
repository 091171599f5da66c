/* dns: SRV records, which name the hosts and ports of a service. */
#pragma once

#include "base/buf.h"
#include "base/check.h"

#define DNS_NAME_BYTES 1026 /* with the dot and the NUL at the end */

struct dns_service {
    char host[DNS_NAME_BYTES]; /* without a dot at the end */
    unsigned port;
};

/* Asks the system's name servers for the SRV records of NAME, with the search list. *OUT has *N of
 * them, and is to be freed with mem_free. ERR_NOT_FOUND: there are none; ERR_NET: no server has an
 * answer now; ERR_MALFORMED. */
int dns_services(const char *name, struct dns_service **out, unsigned *n) CP_MUST_CHECK;
/* Appends the name server that is asked first, as Go's messages name it: "10.0.0.1:53". */
void dns_add_server(struct buf *out);
