#include "consensus_look.h"

#include "cluster/consensus/consensus_priv.h"

uint64_t consensus_applied_index(const struct consensus *c)
{
    return c->applied;
}

uint64_t consensus_first_index(const struct consensus *c)
{
    return c->log.base + 1;
}

static void append_dup(struct peer_append *to, const struct peer_append *from,
                       struct log_entry *room)
{
    *to = *from;
    to->entries = room;
    for (unsigned i = 0; i < from->n; i++) {
        room[i] = from->entries[i];
        if (room[i].payload != NULL)
            blob_ref(room[i].payload);
    }
}

struct peer_message *peer_message_dup(const struct peer_message *m)
{
    unsigned n = m->type == PEER_APPEND ? m->append.n : 0;
    struct peer_message *d = peer_message_new(m->type, m->from, m->to, n);
    d->term = m->term;
    d->time_ns = m->time_ns;
    d->gate = m->gate;
    switch (m->type) {
    case PEER_VOTE:
        d->vote = m->vote;
        break;
    case PEER_VOTE_RESULT:
        d->vote_result = m->vote_result;
        break;
    case PEER_APPEND:
        append_dup(&d->append, &m->append, d->append.entries);
        break;
    case PEER_APPEND_RESULT:
        d->append_result = m->append_result;
        break;
    case PEER_SNAPSHOT:
        *d->snapshot.mark = *m->snapshot.mark;
        break;
    case PEER_TIMEOUT_NOW:
        d->timeout_now = m->timeout_now;
        break;
    }
    return d;
}
