#include "cluster/engine/requests/peer_messages.h"

#include "base/log.h"
#include "base/mem.h"
#include "cluster/engine/common/conf.h"
#include "cluster/engine/common/env.h"
#include "cluster/engine/common/mail.h"
#include "cluster/engine/disk/disk_log.h"
#include "cluster/engine/guards/lineage_guard.h"
#include "cluster/engine/requests/writes.h"

/* ---- out ---- */

/* Takes M. False: it is as good as lost on the way, and consensus sends it again. */
static bool send_one(struct peer_messages *p, struct peer_message *m)
{
    const struct wire *wire = p->env->wire;
    uint64_t to = m->to;
    bool append = m->type == PEER_APPEND;
    unsigned entries = append ? m->append.n : 0;
    size_t bytes = append ? peer_stats_bytes(m) : 0;
    struct frame *f = frame_new(FRAME_MESSAGE, p->env->self, to);
    f->message = m;
    m->time_ns = cluster_time_known(p->env->time);
    bool sent = lineage_guard_precede(p->guard, m) &&
                (m->type == PEER_SNAPSHOT ? wire->send_snapshot(wire->ctx, to, &f)
                                          : wire->send(wire->ctx, to, &f));
    if (!sent)
        frame_free(f);
    if (append)
        peer_stats_sent(&p->stats, to, entries, bytes, sent);
    return sent;
}

/* Entries FROM to TO of M, as a message of its own. */
static struct peer_message *cut(const struct peer_message *m, unsigned from, unsigned to)
{
    struct peer_message *part = peer_message_new(PEER_APPEND, m->from, m->to, to - from);
    const struct log_entry *entries = m->append.entries;
    part->term = m->term;
    part->append.prev_index = m->append.prev_index + from;
    part->append.prev_term = from > 0 ? entries[from - 1].term : m->append.prev_term;
    part->append.commit = m->append.commit;
    for (unsigned i = from; i < to; i++) {
        part->append.entries[i - from] = entries[i];
        blob_ref(entries[i].payload);
    }
    return part;
}

/* The core counts entries, a frame bytes: an append that is too long for one goes as several. All
 * of it must go, for the core counts on every entry that it gave. */
void peer_messages_send(struct peer_messages *p, struct peer_message *m)
{
    unsigned from = 0, n = m->type == PEER_APPEND ? m->append.n : 0;
    bool sent = true;
    while (sent && from < n) {
        const struct log_entry *entries = m->append.entries;
        size_t bytes = entries[from].payload->len;
        unsigned to = from + 1;
        while (to < n && bytes + entries[to].payload->len <= LIMIT_APPEND_BYTES)
            bytes += entries[to++].payload->len;
        if (from == 0 && to == n)
            break;
        sent = send_one(p, cut(m, from, to));
        from = to;
    }
    if (from == 0)
        (void)send_one(p, m);
    else
        peer_message_free(m);
}

/* ---- in ---- */

/* Any thread. Adds N to what waits; false: there is no room. What is small goes first: a leader
 * must not fall silent behind somebody's bulk. */
static bool take_room(struct peer_messages *p, size_t n)
{
    size_t waiting = atomic_load_explicit(&p->waiting_bytes, memory_order_relaxed);
    size_t share = memory_share(p->env->memory, SHARE_PEER);
    do {
        if (n > LIMIT_SMALL_FRAME && (waiting >= share || waiting + n > LIMIT_ENGINE_FRAME_BYTES))
            return false;
    } while (!atomic_compare_exchange_weak_explicit(&p->waiting_bytes, &waiting, waiting + n,
                                                    memory_order_relaxed, memory_order_relaxed));
    return true;
}

void peer_messages_taken(struct peer_messages *p, const struct frame *f)
{
    atomic_fetch_sub_explicit(&p->waiting_bytes, frame_bytes(f), memory_order_relaxed);
}

/* Any thread. What consensus has sent it sends again; who has forwarded writes is told that they
 * were not taken, and does not wait for them in vain. */
static void shed(struct peer_messages *p, struct frame *f)
{
    struct frame *refusal = f->type == FRAME_FORWARD ? writes_refusal(f) : NULL;
    log_seldom(LOG_WARN, "peer.frame_dropped", LOG_MEMBER("from", f->from),
               LOG_U("bytes", frame_bytes(f)), LOG_S("reason", "the receive queue is full"),
               LOG_S("do", "if this goes on, check the disk and the memory of this member"));
    frame_free(f);
    if (refusal == NULL)
        return;
    refusal->mail.kind = MAIL_REFUSAL;
    if (!mailbox_leave(p->env->box, &refusal->mail))
        frame_free(refusal);
}

void peer_messages_leave(struct peer_messages *p, struct frame *f)
{
    f->mail.kind = MAIL_FRAME;
    if (!take_room(p, frame_bytes(f))) {
        shed(p, f);
    } else if (!mailbox_leave(p->env->box, &f->mail)) {
        peer_messages_taken(p, f);
        frame_free(f);
    }
}

/* A member that was started from an older copy of its data must not vote, and learns of it from the
 * leader: so after a start the leader gets the time to speak first. A hand-over is its own wish. */
static bool is_early_vote(const struct peer_messages *p, const struct peer_message *m)
{
    return m->type == PEER_VOTE && !m->vote.disrupt && p->env->now_ms < p->votes_ms;
}

void peer_messages_receive(struct peer_messages *p, struct frame *f, bool paused)
{
    struct peer_message *m = f->message;
    f->message = NULL;
    if (m->from != f->from || is_early_vote(p, m)) {
        peer_message_free(m);
        return;
    }
    bool is_current = m->term >= consensus_term(p->env->consensus);
    cluster_time_hear(p->env->time, m->time_ns,
                      is_current && (m->type == PEER_APPEND || m->type == PEER_SNAPSHOT));
    peer_stats_received(&p->stats, m, consensus_role(p->env->consensus) == CONSENSUS_LEADER);
    if (m->type == PEER_APPEND && m->append.n > 0)
        disk_log_cut(p->env, m, paused);
    consensus_receive(p->env->consensus, m, p->env->now_ms);
}

void peer_messages_delay_votes(struct peer_messages *p)
{
    p->votes_ms = p->env->now_ms + p->env->election_ms;
}
