/* announce_commit: tells followers at once what is committed. The core would wait for the next
 * entries or heartbeat, and a follower that forwarded a write would wait with it.
 *
 * A follower does not answer an announcement, since the leader would learn nothing. It still
 * answers heartbeats, which make up for a lost acknowledgement. */
#include "cluster/consensus/consensus_priv.h"

#include "base/num.h"

static bool is_member(const struct consensus *c, uint64_t id)
{
    for (unsigned i = 0; i < c->raft.configuration.n; i++)
        if (c->raft.configuration.servers[i].id == id)
            return true;
    return false;
}

struct follower *consensus_follower(struct consensus *c, uint64_t id)
{
    struct follower *f = c->followers, *end = f + LIMIT_MEMBERS;
    for (; f < end; f++)
        if (f->id == id)
            return f;
    /* There is a place, for the leader needs none: at least that of one who was removed. */
    for (f = c->followers; f < end - 1 && f->id != 0 && is_member(c, f->id); f++)
        ;
    *f = (struct follower){.id = id};
    return f;
}

void consensus_told_commit(struct consensus *c, uint64_t id, uint64_t commit)
{
    raft_index match;
    if (raft_match_index(&c->raft, id, &match) == 0)
        consensus_follower(c, id)->told_commit = num_min(commit, match);
}

/* An append without entries, behind the last one that is durable there. */
static void tell_commit(struct consensus *c, uint64_t id, uint64_t match)
{
    struct peer_message *p = peer_message_new(PEER_APPEND, c->conf.self, id, 0);
    p->term = raft_current_term(&c->raft);
    p->append.prev_index = match;
    p->append.prev_term = log_cache_term(&c->log, match);
    p->append.commit = c->commit;
    p->gate = c->gate;
    list_add_tail(&c->outbox, &p->link);
}

void consensus_announce(struct consensus *c)
{
    if (raft_state(&c->raft) != RAFT_LEADER)
        return;
    for (unsigned i = 0; i < c->raft.configuration.n; i++) {
        const struct raft_server *s = &c->raft.configuration.servers[i];
        raft_index match;
        if (s->id == c->conf.self || s->role == RAFT_SPARE ||
            raft_match_index(&c->raft, s->id, &match) != 0 || match <= c->log.base)
            continue;
        struct follower *f = consensus_follower(c, s->id);
        uint64_t useful = num_min(c->commit, match);
        if (useful <= f->told_commit)
            continue;
        f->told_commit = useful;
        tell_commit(c, s->id, match);
    }
    consensus_flush(c);
}

bool consensus_is_announcement(const struct consensus *c, const struct peer_message *append)
{
    const struct peer_append *a = &append->append;
    if (a->n > 0 || append->term != consensus_term(c) || consensus_leader(c) != append->from)
        return false;
    return a->prev_index <= c->raft.follower_state.match && a->prev_index <= c->raft.last_stored &&
           num_min(a->commit, a->prev_index) > c->commit;
}
