#include "cluster/engine/guards/lineage_guard.h"

#include "base/log.h"
#include "base/mem.h"
#include "base/num.h"

_Static_assert(sizeof(struct lineage) + 64 <= LIMIT_SMALL_FRAME, "a full queue must not drop it");

void lineage_guard_applied(struct lineage_guard *g, uint64_t index)
{
    if (index <= g->own.applied)
        return;
    g->own.applied = index;
    g->own.commit_term = consensus_term(g->env->consensus);
}

/* ---- sending ---- */

static bool has_client_urls(const struct known_members *members, uint64_t id)
{
    const struct member *member =
        member_find(members->ahead_until != 0 ? &members->ahead : &members->table, id);
    struct command_member info;
    member_read(member != NULL ? member->info : NULL, &info);
    return info.n_client_urls > 0;
}

static bool tell(const struct lineage_guard *g, uint64_t to)
{
    const struct consensus *c = g->env->consensus;
    struct lineage told = g->own;
    bool leads = consensus_role(c) == CONSENSUS_LEADER;
    if (leads) {
        /* The first heartbeat can come before the barrier. */
        lineage_add_term(&told, (struct lineage_term){.term = consensus_term(c),
                                                      .first = consensus_last_index(c) + 1,
                                                      .id = consensus_leadership_id(c)});
    }
    struct frame *frame = frame_new(FRAME_LINEAGE, g->env->self, to);
    frame->lineage =
        (struct frame_lineage){.leads = leads,
                               .has_your_urls = has_client_urls(g->reports->members, to),
                               .n = LINEAGE_NUMBERS,
                               .numbers = mem_dup(&told, sizeof(told))};
    return env_send(g->env, frame);
}

bool lineage_guard_precede(struct lineage_guard *g, const struct peer_message *m)
{
    if (m->type != PEER_APPEND && m->type != PEER_SNAPSHOT)
        return m->type != PEER_VOTE || tell(g, m->to);
    /* A machine that loses its power closes no stream, but it falls silent. */
    const struct known_peer *peer = member_reports_find(g->reports, m->to);
    if (peer != NULL && peer->answered_term == m->term &&
        g->env->now_ms < peer->heard_ms + g->env->election_ms)
        return true;
    /* A snapshot would be in the follower's directory before its engine could refuse it. */
    return m->type == PEER_APPEND && tell(g, m->to);
}

/* ---- judging ---- */

static void exclude(struct lineage_guard *g, unsigned trouble, uint64_t by, const char *reason)
{
    if ((atomic_fetch_or(&g->env->troubles, trouble) & trouble) != 0)
        return;
    log_error("member.excluded", LOG_MEMBER("other", by), LOG_S("reason", reason),
              LOG_S("effect", "this member keeps its data, but neither votes nor serves"),
              LOG_S("do", "run copse status with the addresses of all members, and choose a side"));
}

static void readmit(struct lineage_guard *g, unsigned trouble)
{
    if ((atomic_fetch_and(&g->env->troubles, ~trouble) & trouble) != 0)
        log_info("member.readmitted");
}

static void judge(struct lineage_guard *g, struct known_peer *peer, const struct lineage *theirs,
                  bool leads)
{
    struct consensus *c = g->env->consensus;
    bool must_have_all = leads && lineage_last_term(theirs) >= g->own.commit_term;
    uint64_t index = must_have_all ? g->own.applied : num_min(g->own.applied, theirs->applied);
    enum lineage_verdict verdict = lineage_compare(&g->own, theirs, index);

    peer->has_other_history = verdict == LINEAGE_DIFFERENT;
    if (peer->has_other_history) {
        consensus_lost(c, peer->id, g->env->now_ms);
        if (leads && consensus_leader(c) == 0)
            exclude(g, TROUBLE_OTHER_HISTORY, peer->id,
                    "the leader has another history, and may lack writes that this member has");
        else if (!lineage_guard_is_excluded(g))
            log_seldom(LOG_WARN, "peer.other_history", LOG_MEMBER("peer", peer->id),
                       LOG_S("do", "start all members, and run copse status"));
    } else if (must_have_all) {
        g->leader = *theirs;
        if (verdict == LINEAGE_SAME)
            readmit(g, TROUBLE_OTHER_HISTORY);
    }
}

/* A stored member table may have the URLs of a member that published them as soon as it knew a
 * leader's term. If it was stopped just then, it has lost nothing, and a leader may fill its log.
 */
static bool has_lost_data(const struct lineage_guard *g, const struct frame_lineage *told)
{
    return told->has_your_urls && lineage_last_term(&g->own) <= FOUNDING_TERM &&
           (!told->leads || consensus_term(g->env->consensus) <= FOUNDING_TERM);
}

void lineage_guard_hear(struct lineage_guard *g, const struct frame *frame)
{
    const struct frame_lineage *told = &frame->lineage;
    struct known_peer *peer = member_reports_find(g->reports, frame->from);
    struct lineage theirs;
    if (told->n < LINEAGE_NUMBERS || peer == NULL || !lineage_from_numbers(&theirs, told->numbers))
        return;
    if (has_lost_data(g, told))
        g->has_lost_data = true;
    else
        judge(g, peer, &theirs, told->leads);
}

bool lineage_guard_admit(struct lineage_guard *g, const struct peer_message *m)
{
    struct known_peer *peer = member_reports_find(g->reports, m->from);
    if (peer == NULL || g->has_lost_data || lineage_guard_is_excluded(g))
        return false;
    if (m->type == PEER_APPEND_RESULT)
        peer->answered_term = m->term;
    /* Consensus denies this vote. The candidate learns here that it has lost its data. */
    if (m->type == PEER_VOTE && m->vote.last_term <= FOUNDING_TERM &&
        has_client_urls(g->reports->members, m->from))
        (void)tell(g, m->from); /* it asks again */
    /* Whoever answers has found no mismatch. */
    return !peer->has_other_history || m->type == PEER_APPEND_RESULT || m->type == PEER_VOTE_RESULT;
}

/* ---- streams ---- */

static bool is_outvoted_by_other_founding(const struct lineage_guard *g)
{
    struct consensus_members all;
    unsigned others = 0;
    consensus_members(g->env->consensus, &all);
    for (unsigned i = 0; i < all.n; i++) {
        const struct known_peer *peer = member_reports_find(g->reports, all.m[i].id);
        others += all.m[i].role == MEMBER_VOTER && peer != NULL && peer->has_other_founding;
    }
    return others > 0 && 2 * others >= consensus_members_voters(&all);
}

void lineage_guard_forget(struct lineage_guard *g, uint64_t id)
{
    struct known_peer *peer = member_reports_find(g->reports, id);
    if (peer == NULL)
        return;
    peer->answered_term = 0;
    if (peer->open)
        peer->has_other_history = peer->has_other_founding = false;
    if (!is_outvoted_by_other_founding(g))
        readmit(g, TROUBLE_OTHER_FOUNDING);
}

void lineage_guard_other_founding(struct lineage_guard *g, uint64_t id)
{
    struct known_peer *peer = member_reports_find(g->reports, id);
    if (peer == NULL || peer->open) /* the caller only has the id of a connected member */
        return;
    peer->has_other_founding = true;
    if (is_outvoted_by_other_founding(g) && consensus_leader(g->env->consensus) == 0)
        exclude(g, TROUBLE_OTHER_FOUNDING, id,
                "the others were restored from another backup, or founded the cluster again");
}
