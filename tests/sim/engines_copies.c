/* A member is started from an older copy of its files, as after a machine was rolled back. If it
 * has acknowledged more to the leader than the copy holds, it must end before it does harm; the
 * operator then removes it. Nothing else strikes in between: that a leader dies just then with all
 * that it knows is more than a cluster can bear. */
#include "engines.h"

#include "cluster/consensus/consensus_priv.h"

#define TOLD_WITHIN (3 * SECOND)

static struct {
    struct faultio *files; /* NULL: no copy was made */
    unsigned of;
    unsigned started;      /* the member that is started from it; 0: none */
    uint64_t acknowledged; /* by it, to the leader of TERM */
    uint64_t term, since;
} copy;

void copies_release(void)
{
    if (copy.files != NULL)
        faultio_free(copy.files);
    copy.files = NULL;
}

void copies_replace_files(struct faultio *from, struct faultio *to)
{
    const char *path;
    size_t len;
    while ((path = faultio_path(to, 0)) != NULL)
        faultio_remove(to, path);
    for (size_t i = 0; (path = faultio_path(from, i)) != NULL; i++) {
        const void *bytes = faultio_bytes(from, path, &len);
        faultio_put(to, path, bytes, len);
    }
}

static bool hear_each_other(unsigned a, unsigned b)
{
    const struct stream *there = &sim->stream[a][b], *back = &sim->stream[b][a];
    return !there->cut && !back->cut && there->slow == 0 && back->slow == 0;
}

/* L goes on to lead without M, and M will hear it. */
static bool leads_without(const struct sim_member *l, const struct sim_member *m)
{
    struct consensus_members now;
    unsigned with = 0;
    consensus_members(l->engine->env.consensus, &now);
    for (unsigned i = 0; i < now.n; i++) {
        const struct sim_member *x = member_by_id(now.m[i].id);
        with += now.m[i].role == MEMBER_VOTER && x->up && x != m && x->stop_at == 0 &&
                x->frozen_until <= sim->now && (x == l || hear_each_other(l->n, x->n));
    }
    return 2 * with > now.n && hear_each_other(l->n, m->n) && l->stop_at == 0 &&
           l->frozen_until <= sim->now && consensus_settled(l->engine->env.consensus);
}

void copies_strike(void)
{
    struct sim_member *l = member_leader(), *m = &sim->member[copy.of];
    raft_index match;
    if (copy.files == NULL) {
        m = member_any();
        /* A copy of the only voter leads at once: nobody can tell it that it is old. */
        if (m == NULL || sim->used < 3 || consensus_sole_voter(m->engine->env.consensus))
            return;
        copy.files = faultio_new(0);
        copy.of = m->n;
        copies_replace_files(m->files, copy.files);
        return;
    }
    if (copy.started != 0 || l == NULL || l == m || !m->up || m->leaving || m->full_until != 0 ||
        !leads_without(l, m) ||
        raft_match_index(&l->engine->env.consensus->raft, m->id, &match) != 0 ||
        match < m->stored_last)
        return;
    sim_say(1, "m%u is to go on from an older copy", m->n);
    member_disk_heals(m); /* what it answers waits for the disk */
    member_crash(m->n, true);
    copies_replace_files(copy.files, m->files);
    m->is_copy = true;
    copy.started = m->n;
    copy.acknowledged = match;
    copy.term = l->lead_term;
    copy.since = sim->now;
    sim_push((struct item){
        .at = sim->now + (20 + sim_below(300)) * MS, .what = HAPPEN_RESTART, .who = m->n});
}

/* The copy is not what the leader knows M to have. */
static bool is_outdated(const struct sim_member *m)
{
    return copy.started == m->n && m->stored_last < copy.acknowledged;
}

bool copies_pending(void)
{
    const struct sim_member *m = &sim->member[copy.started], *l = member_leader();
    if (copy.started == 0 || m->removed)
        return false;
    if (l == NULL || l->lead_term != copy.term || (m->up && !is_outdated(m))) {
        copy.started = 0; /* it has missed nothing, or a new leader brings it up to date */
        return false;
    }
    if (sim->now > copy.since + TOLD_WITHIN)
        sim_fail("OUTDATED m%u goes on with %lu entries, acknowledged %lu", m->n, m->stored_last,
                 copy.acknowledged);
    return true;
}

void copies_told(struct sim_member *m)
{
    if (!is_outdated(m))
        sim_fail("OUTDATED m%u ends itself with %lu entries", m->n, m->stored_last);
    sim_say(1, "m%u was started from an older copy", m->n);
    sim->total.outdated++;
}
