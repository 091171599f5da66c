/* peer_url: an URL of a member, as Go's url.Parse and etcd's rules take it. Pure. */
#pragma once

#include "base/buf.h"
#include "base/span.h"

#include <stdbool.h>

/* True when S, trimmed, is a URL for peers; else false, and etcd's words are appended to WHY. */
bool peer_url_check(struct span s, struct buf *why);
/* The same for a URL that the user has typed: the plain voice leaves out the words of Go's parser. */
bool peer_url_check_typed(struct span s, struct buf *why);
/* Whether S is not empty and has no "://", as in HOST:PORT. */
bool peer_url_lacks_scheme(struct span s);

struct peer_url {
    struct span scheme, path;
    struct span host; /* without brackets */
    struct span port; /* all after the host's colon, to the end of the URL */
    bool in_brackets;
};

/* Takes a trimmed URL apart, also one that peer_url_check refuses: in http://::1:2379 the last
 * colon begins the port. What is not found is empty. */
struct peer_url peer_url_split(struct span url);
/* Trimmed URLs that name the same: the scheme in any case of letters. */
bool peer_url_same(struct span a, struct span b);
/* Whether the host is localhost or a loopback address, which no other machine can reach. */
bool peer_url_is_loopback(const char *url);
/* Whether the URL leads to the machine on which it is used: its host is loopback, 0.0.0.0 or [::]. */
bool peer_url_is_local(const char *url);
/* Writes the scheme of a good URL in lower case, as Go does, in place. */
void peer_url_fold(char *url, size_t n);
