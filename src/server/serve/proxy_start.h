/* proxy_start: a proxy from the server's options. */
#pragma once

#include "server/proxy/proxy.h"
#include "server/serve/listeners.h"
#include "server/serve/secure.h"

/* PEER_URLS: of the members, comma-separated. SECURE and SOCKETS are filled in, also for
 * proxy_stop's caller to close. */
int proxy_start_from(struct proxy **out, const struct options *o, const struct activated *given,
                     const struct buf *peer_urls, size_t bodies_bytes, uint64_t memory_bytes,
                     struct secure *secure, struct listeners *sockets, struct err *e) CP_MUST_CHECK;
