/* Asks other members who is in their cluster. That goes to their peer ports, as at the start of a
 * server, so it needs this member's certificate but no password. */
#pragma once

#include "server/peer/join.h"
#include "service/host.h"

/* A set of peer URLs, which it borrows. A zeroed one is empty. */
struct peers {
    unsigned n;
    struct span urls[LIMIT_MEMBERS];
    struct join_answer *answers; /* after peers_ask: one for each URL */
};

/* Adds URL unless the set has its address already, or is full. */
void peers_add(struct peers *p, struct span url);
/* The same, unless the address is this member's. */
void peers_add_other(struct peers *p, const struct host *h, struct span url);
/* Adds the first URL of each member, or of each other member. */
void peers_add_members(struct peers *p, const struct remote_members *members);
void peers_add_other_members(struct peers *p, const struct host *h,
                             const struct remote_members *members);
/* Adds the other members in the setting join. */
void peers_add_join(struct peers *p, const struct host *h);
bool peers_have(const struct peers *p, struct span url);
bool peers_is_own(const struct host *h, struct span url);
/* Appends the URLs, with commas between them. */
void peers_print(const struct peers *p, struct buf *out);
/* Reads HOSTS as --join does. The URLs are borrowed from STORAGE, which needs options_fini in any
 * case. */
int peers_read(struct peers *p, struct host *h, const char *hosts,
               struct options *storage) CP_MUST_CHECK;

int peers_ask(struct peers *p, struct host *h) CP_MUST_CHECK;
/* Refuses because a server has responded to request number I, but not with its members. */
int peers_refuse_unclear(const struct peers *p, unsigned i, struct host *h);
void peers_fini(struct peers *p);

/* Returns the member that has exactly the peer URLs of this host's settings, or NULL. */
const struct command_member *peers_find_own(const struct remote_members *members,
                                            const struct host *h);
/* Returns how many members have told the cluster of their start, for which they need a leader. */
unsigned peers_count_started(const struct remote_members *members);
/* Asks the server at this member's own address. OUT->remote needs remote_members_fini. */
int peers_ask_self(struct host *h, struct join_answer *out) CP_MUST_CHECK;
/* After host_start: waits until the server knows that N_MEMBERS have told the cluster of their
 * start, itself among them. It then has a leader and all data. It is found by OWN_ID, because a
 * removed member may have had its URL. -ETIMEDOUT after LIMIT_S. */
int peers_wait_until_started(struct host *h, uint64_t own_id, unsigned n_members,
                             unsigned limit_s) CP_MUST_CHECK;
