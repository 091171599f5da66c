#include "cluster/engine/guards/founding.h"

static bool has_data(const struct founding *f)
{
    return f->state->members.table.level != 0;
}

void founding_tell(const struct founding *f)
{
    const struct member_reports *reports = f->reports;
    if (f->conf->keep_founding == NULL || (f->id == 0 && !has_data(f)))
        return;
    for (unsigned i = 0; i < reports->n; i++) {
        if (!reports->peers[i].open)
            continue;
        struct frame *frame = frame_new(FRAME_FOUNDING, reports->env->self, reports->peers[i].id);
        frame->founding_id = f->id;
        (void)env_send(reports->env, frame); /* it is repeated with each report */
    }
}

void founding_hear(struct founding *f, const struct frame *frame)
{
    struct known_peer *peer = member_reports_find(f->reports, frame->from);
    if (peer == NULL)
        return;
    member_reports_note_founding(peer, frame->founding_id);
    f->has_news = true;
}

/* Returns the id of a connected member that differs from ours, or 0. */
static uint64_t other_id(const struct founding *f)
{
    for (unsigned i = 0; i < f->reports->n; i++) {
        const struct known_peer *peer = &f->reports->peers[i];
        if (peer->open && peer->founding_id != 0 && peer->founding_id != f->id)
            return peer->founding_id;
    }
    return 0;
}

bool founding_forbids_vote(const struct founding *f, const struct peer_message *m)
{
    return m->type == PEER_VOTE && m->vote.last_term <= FOUNDING_TERM && f->id == 0 &&
           !has_data(f) && other_id(f) != 0;
}

/* Only a leader that has applied its whole log knows who all members are. */
static bool have_all_told(const struct founding *f)
{
    const struct engine_env *env = f->reports->env;
    const struct member_table *table = &f->state->members.table;
    if (consensus_role(env->consensus) != CONSENSUS_LEADER ||
        f->state->index < consensus_last_index(env->consensus))
        return false;
    for (unsigned i = 0; i < table->n; i++) {
        const struct known_peer *peer = member_reports_find(f->reports, table->m[i].id);
        if (table->m[i].id != env->self &&
            (peer == NULL || !peer->has_told_founding || peer->founding_id != 0))
            return false;
    }
    return true;
}

static uint64_t find_id(const struct founding *f)
{
    if (f->state->founding_id != 0)
        return f->state->founding_id;
    return have_all_told(f) ? f->conf->cluster_id : other_id(f);
}

bool founding_turn(struct founding *f)
{
    if (f->id == 0 && has_data(f) && f->conf->keep_founding != NULL) {
        f->id = find_id(f);
        if (f->id == 0)
            return false;
        f->conf->keep_founding(f->conf->ctx, f->id);
        f->has_news = true;
    }
    bool is_mixed = f->has_news && f->id != 0 && other_id(f) != 0;
    f->has_news = false;
    return is_mixed;
}
