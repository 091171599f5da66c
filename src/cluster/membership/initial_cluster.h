/* initial_cluster: the members that --initial-cluster names, with etcd's ids, and whether this
 * member fits among them. Pure. Texts of errors are etcd's where it has one, and say what to do
 * next. */
#pragma once

#include "base/err.h"
#include "base/proto/limits.h"
#include "base/span.h"

#include <stdbool.h>
#include <stdint.h>

/* One of the members as a new one is told of them. */
struct founder {
    uint64_t id;
    struct span name;
    unsigned n_peer_urls;
    const struct span *peer_urls;
};

struct initial_cluster {
    unsigned n;
    struct founder founders[LIMIT_MEMBERS]; /* in the order of their names */
    uint64_t cluster_id;
    char *text;        /* owned: names and URLs point into it */
    struct span *urls; /* owned: of all founders */
};

/* "NAME=URL,NAME=URL": a name that comes again has more than one URL; an empty one is that of a
 * member that was added and has not started, as `member add` prints it. ERR_USAGE: an item without
 * URL, a URL that is none, one that two have, too many. FLAG goes into the messages. *F is
 * zeroed on failure. */
int initial_cluster_parse(struct initial_cluster *f, const char *text, struct span token,
                          const char *flag, struct err *e) CP_MUST_CHECK;
void initial_cluster_fini(struct initial_cluster *f);
/* The founder of that name, with just the URLs that it advertises. ERR_USAGE. */
int initial_cluster_self(const struct initial_cluster *f, const char *text, struct span name,
                         const struct span *advertised, unsigned n, const struct founder **self,
                         struct err *e) CP_MUST_CHECK;
/* Whether two URLs have the same host and port, whatever their schemes. A host may be spelled in
 * several ways, and --address turns it into small letters and the shortest form of an address. */
bool initial_cluster_same_address(struct span a, struct span b);
/* Whether one of the N URLS has the same host and port as URL. */
bool initial_cluster_has_address(const struct span *urls, unsigned n, struct span url);
/* The same URLs, in any order, and with any spelling of their hosts. */
bool initial_cluster_same_urls(const struct span *a, unsigned na, const struct span *b,
                               unsigned nb);
