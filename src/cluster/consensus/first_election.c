/* first_election: a new cluster has no leader to wait for, so it elects one as soon as all founders
 * are there.
 *
 * The founder with the lowest id asks the others for pre-votes, and stays a follower meanwhile.
 * Once all of them have agreed, its election timer runs out, and an ordinary election follows. Only
 * one founder hurries, so the votes do not split.
 *
 * A majority would not be enough. Two founders that have lost their data would elect each other
 * before they hear of the third one's cluster. A member that has a leader, or an entry of any
 * leader, never agrees. If a founder is missing, the election timeout applies as usual. */
#include "cluster/consensus/consensus_priv.h"

#define ASK_AGAIN_MS 10

void consensus_hurry_first_election(struct consensus *c)
{
    const struct raft_configuration *founders = &c->raft.configuration;
    c->first_election.hurries = founders->n > 1 && founders->servers[0].id == c->conf.self;
    c->first_election.agreed[0] = true;
}

static bool is_asking(const struct consensus *c)
{
    return c->first_election.hurries && consensus_term(c) == FOUNDING_TERM &&
           consensus_role(c) == CONSENSUS_FOLLOWER;
}

uint64_t first_election_deadline_ms(const struct consensus *c)
{
    return is_asking(c) ? c->last_tick + ASK_AGAIN_MS : UINT64_MAX;
}

void first_election_ask(struct consensus *c)
{
    const struct raft_configuration *founders = &c->raft.configuration;
    if (!is_asking(c))
        return;
    for (unsigned i = 0; i < founders->n; i++) {
        if (c->first_election.agreed[i])
            continue;
        struct peer_message *m =
            peer_message_new(PEER_VOTE, c->conf.self, founders->servers[i].id, 0);
        m->term = FOUNDING_TERM + 1;
        m->vote = (struct peer_vote){
            .last_index = c->log.last, .last_term = FOUNDING_TERM, .pre_vote = true};
        list_add_tail(&c->outbox, &m->link);
    }
    consensus_flush(c);
}

void first_election_count(struct consensus *c, const struct peer_message *result)
{
    const struct raft_configuration *founders = &c->raft.configuration;
    bool *agreed = c->first_election.agreed, all = true;
    if (!is_asking(c) || !result->vote_result.pre_vote)
        return;
    for (unsigned i = 0; i < founders->n; i++) {
        if (founders->servers[i].id == result->from)
            agreed[i] = result->vote_result.granted;
        all = all && agreed[i];
    }
    if (all)
        consensus_stand_within(c, 0);
}
