/* dns: servers of a cluster from the DNS. */
#pragma once

#include "base/buf.h"
#include "base/check.h"
#include "client/common/endpoints.h"

#include <stdbool.h>

/* Appends what _etcd-client-ssl._tcp and _etcd-client._tcp of DOMAIN name; servers without TLS are
 * left out, with a word on err, unless INSECURE. When neither can be looked up, an error with Go's
 * words in WHY. */
int dns_discover(const char *domain, bool insecure, struct endpoints *out,
                 struct buf *why) CP_MUST_CHECK;
/* Replaces KNOWN by the present records, if it finds any. Prints nothing. */
void dns_discover_again(const char *domain, bool insecure, struct endpoints *known);
