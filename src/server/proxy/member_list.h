/* member_list: asks the members who is in the cluster, again and again, and keeps their peer URLs
 * and the cluster's id in DATA-DIR/proxy/cluster for the next start. followed_cluster.h says when
 * the id changes. The worker's thread only. */
#pragma once

#include "base/buf.h"
#include "server/proxy/calls.h"
#include "server/proxy/endpoints.h"

struct member_list;

struct member_list_conf {
    struct calls *calls;
    const struct peer_trust *trust; /* of peer URLs */
    const char *data_dir;
    /* The peer URLs that the user has named; member_list_new copies them. They are asked after a
     * round without an answer of our cluster. If there are any, a new cluster counts only if one of them leads there. */
    const struct span *named_urls;
    unsigned n_named_urls;
    /* The first round is over. */
    void (*asked)(void *ctx);
    void *ctx;
};

/* PEER_URLS: to begin with. */
int member_list_new(struct member_list **out, const struct member_list_conf *conf,
                    const struct span *peer_urls, unsigned n, struct err *e) CP_MUST_CHECK;
/* Begins to ask. 0 or -errno. */
int member_list_start(struct member_list *l, struct httpd_worker *w) CP_MUST_CHECK;
void member_list_free(struct member_list *l);
/* Adds the header that makes a copse of another cluster refuse CALL with status 503. */
void member_list_name_cluster(const struct member_list *l, struct call *call);
/* Notes the head of a response. Returns false if it is from another cluster. */
bool member_list_accepts(struct member_list *l, const struct call *call);
/* Where requests go now; borrowed until the next event. */
struct endpoints *member_list_endpoints(struct member_list *l);
