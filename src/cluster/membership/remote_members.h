/* remote_members: what a member answers on its peer port to "who is in the cluster?", read, and
 * held against what a member that is about to start was told. Pure. */
#pragma once

#include "base/buf.h"
#include "cluster/membership/initial_cluster.h"
#include "data/codec/command.h"

struct remote_members {
    uint64_t cluster_id;
    unsigned n;
    struct command_member m[LIMIT_MEMBERS]; /* spans point into bytes */
    struct buf bytes;                       /* owned */
};

#define ROSTER_BYTES_MAX (1u << 20) /* of an answer */

/* BODY is the answer's JSON: [{"id":7,"peerURLs":["…"],"name":"…","clientURLs":["…"]},…]. 0, or
 * ERR_MALFORMED. */
int remote_members_parse(struct remote_members *r, struct span body, uint64_t cluster_id,
                         struct err *e) CP_MUST_CHECK;
void remote_members_fini(struct remote_members *r);

/* Returns NULL if there is no such member. */
const struct command_member *remote_members_find(const struct remote_members *r, uint64_t id);
/* Whether a member has a peer URL with the same host and port as one of the N URLS. */
bool remote_members_have_address(const struct remote_members *r, const struct span *urls,
                                 unsigned n);

/* Whether SELF may found the cluster, if the member at FROM responds with R. ERR_USAGE: a member
 * with this id has been at work, so SELF has lost its data, or R has removed SELF. ERR_FOREIGN: R
 * is another cluster. */
int remote_members_may_found(const struct remote_members *r, struct span from,
                             const struct initial_cluster *f, const struct founder *self,
                             struct err *e) CP_MUST_CHECK;
/* Appends the command that adds SELF through the member of R with the peer URL FROM. If R does not
 * tell its client URL, the command has a placeholder that the client refuses. */
void remote_members_advise_add(struct buf *out, const struct remote_members *r, struct span from,
                               const struct founder *self);
/* May SELF join the cluster of R? *ID: as which member. ERR_NOT_FOUND: it has not been added.
 * ERR_FOREIGN: a member of this id has been at work, and the log here is not its own (LOG_OF: whose
 * that is, 0: there is none). A member says who it is before the first entry has come. */
int remote_members_may_join(const struct remote_members *r, struct span from,
                            const struct founder *self, uint64_t log_of, uint64_t *id,
                            struct err *e) CP_MUST_CHECK;

struct remote_answer {
    const struct remote_members *remote;
    struct span from; /* who */
};
/* The place of the first of SAID that lets SELF join: who was added a moment ago is not known to
 * every member yet. ERR_FOREIGN: one of them refuses it, or two clusters would let it join.
 * ERR_NOT_FOUND: none of them knows it. */
int remote_members_first_to_join(const struct remote_answer *said, unsigned n,
                                 const struct founder *self, uint64_t log_of, uint64_t *id,
                                 struct err *e) CP_MUST_CHECK;
