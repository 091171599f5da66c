/* dns_members: finds the members of a new cluster in the DNS: each has an SRV record in
 * _etcd-server-ssl._tcp.DOMAIN (https) or _etcd-server._tcp.DOMAIN (http). */
#pragma once

#include "server/discovery/discovery.h"

struct dns_own_url {
    bool tls;
    const char *host, *port;
};

struct dns_self {
    struct span name;
    unsigned n_urls; /* 0: it is no member */
    const struct dns_own_url *urls; /* as advertised to other members */
};

/* MEMBERS gets NAME=URL,... of all, with numbers for names that are not known yet; OWN_URLS this
 * member's among them, comma-separated: what the others make its id of. Asks again while the DNS
 * has no answer. ERR_USAGE: there are no records, or none is this member's. */
int dns_members_find(const char *domain, const struct dns_self *self,
                     const struct discovery_calls *calls, struct buf *members, struct buf *own_urls,
                     struct err *e) CP_MUST_CHECK;
