/* HOST or HOST:CLIENT-PORT:PEER-PORT, in place of a peer URL. It gets what it lacks from the
 * cluster, so the same command fits clusters with and without TLS. */
#pragma once

#include "base/proto/member_address.h"

#include <jansson.h>

/* Returns whether `word` is such a host, and reads it into the zeroed `out`. Ports that it does not
 * name stay 0. HOST:PORT is no such host, because that port could be for clients or for peers. */
bool bare_host_read(struct member_address *out, const char *word);
/* Returns ERR_USAGE with the reason in `why` if `word` is meant as a host with both ports, but is
 * wrong. It would otherwise be judged as a URL. */
int bare_host_check(const char *word, struct buf *why) CP_MUST_CHECK;
/* Appends the peer URL for `host`, with the scheme and port of the member `id`, or of all members
 * if `id` is NULL. Returns ERR_USAGE with the reason in `why` if there is no such member, or if the
 * URLs differ in what `host` lacks. */
int bare_host_url(struct buf *out, const struct member_address *host, const json_t *members,
                  const char *id, struct buf *why) CP_MUST_CHECK;
