#include "cluster/engine/quorum_reads.h"

#include "base/hash.h"
#include "cluster/engine/engine.h"
#include "cluster/engine/env.h"

#define RETRY_MS 20
#define LOOK_MS  200 /* an abandoned read keeps its connection that long */

#define CAUSE_TIMEOUT "etcdserver: request timed out"

/* ---- queues ---- */

static void queue_init(struct read_queue *q)
{
    q->first = NULL;
    q->last = &q->first;
}

static void queue_add(struct read_queue *q, struct quorum_read *r)
{
    r->mail.next = NULL;
    *q->last = &r->mail;
    q->last = &r->mail.next;
}

static struct quorum_read *queue_head(const struct read_queue *q)
{
    return q->first != NULL ? CP_CONTAINER_OF(q->first, struct quorum_read, mail) : NULL;
}

static struct quorum_read *queue_take(struct read_queue *q)
{
    struct quorum_read *r = queue_head(q);
    if (r == NULL)
        return NULL;
    q->first = r->mail.next;
    if (q->first == NULL)
        q->last = &q->first;
    return r;
}

/* Moves all of FROM behind what is in TO. */
static void queue_move(struct read_queue *to, struct read_queue *from)
{
    if (from->first == NULL)
        return;
    *to->last = from->first;
    to->last = from->last;
    queue_init(from);
}

void quorum_reads_init(struct quorum_reads *q, const struct engine_env *env)
{
    *q = (struct quorum_reads){.env = env, .session = rand_u64()};
    queue_init(&q->fresh);
    queue_init(&q->asked);
    queue_init(&q->ready);
    queue_init(&q->behind);
    q->look_ns = UINT64_MAX;
}

static void add_behind(struct quorum_reads *q, struct quorum_read *r)
{
    if (q->behind.first == NULL || r->min_index < q->next_index)
        q->next_index = r->min_index;
    queue_add(&q->behind, r);
}

/* When R has to be looked at, whatever else happens. */
static uint64_t look_at_ns(const struct quorum_read *r, uint64_t now_ns)
{
    uint64_t soon_ns = now_ns + LOOK_MS * (uint64_t)NS_PER_MS;
    return r->deadline_ns < soon_ns ? r->deadline_ns : soon_ns;
}

void quorum_reads_add(struct quorum_reads *q, struct quorum_read *r)
{
    uint64_t look_ns = look_at_ns(r, q->env->now_ns);
    if (look_ns < q->look_ns)
        q->look_ns = look_ns;
    if (r->any_state)
        add_behind(q, r);
    else
        queue_add(&q->fresh, r);
}

/* The question came to nothing: what was asked is fresh again, before what came later. */
static void give_up(struct quorum_reads *q)
{
    queue_move(&q->asked, &q->fresh);
    queue_move(&q->fresh, &q->asked);
    q->round = false;
}

/* The index of what was asked is known. */
static void answered(struct quorum_reads *q, uint64_t index)
{
    for (struct mail *m = q->asked.first; m != NULL; m = m->next)
        CP_CONTAINER_OF(m, struct quorum_read, mail)->index = index;
    queue_move(&q->ready, &q->asked);
}

/* ---- as leader ---- */

static void answer_asker(struct quorum_reads *q, const struct read_asker *a, bool ok,
                         uint64_t index)
{
    struct frame *f = frame_new(FRAME_READ_INDEX, q->env->self, a->id);
    f->read_index = (struct frame_read_index){
        .session = a->session, .number = a->number, .ok = ok, .index = index};
    (void)env_send(q->env, f);
}

static void answer_askers(struct quorum_reads *q, bool ok)
{
    for (unsigned i = 0; i < q->n_askers; i++)
        answer_asker(q, &q->askers[i], ok, q->round_index);
    q->n_askers = 0;
}

static bool has_confirmed(const struct quorum_reads *q, uint64_t id)
{
    for (unsigned i = 0; i < q->n_confirmed; i++)
        if (q->confirmed[i] == id)
            return true;
    return false;
}

/* Asks those who have not answered. */
static void ask_voters(struct quorum_reads *q)
{
    struct consensus_members now;
    consensus_members(q->env->consensus, &now);
    for (unsigned i = 0; i < now.n; i++) {
        if (now.m[i].role != MEMBER_VOTER || has_confirmed(q, now.m[i].id))
            continue;
        struct frame *f = frame_new(FRAME_CONFIRM, q->env->self, now.m[i].id);
        f->confirm = (struct frame_confirm){.term = q->term, .number = q->number};
        (void)env_send(q->env, f);
    }
    q->again_ms = q->env->now_ms + q->env->heartbeat_ms;
}

static void finish_round(struct quorum_reads *q)
{
    struct consensus_members now;
    unsigned voters = 0, confirmed = 0;
    consensus_members(q->env->consensus, &now);
    for (unsigned i = 0; i < now.n; i++) {
        voters += now.m[i].role == MEMBER_VOTER;
        confirmed += now.m[i].role == MEMBER_VOTER && has_confirmed(q, now.m[i].id);
    }
    if (confirmed <= voters / 2)
        return;
    answered(q, q->round_index);
    answer_askers(q, true);
    q->round = false;
}

static void begin_round(struct quorum_reads *q)
{
    if ((q->fresh.first == NULL && q->n_next == 0) || !consensus_settled(q->env->consensus))
        return;
    queue_move(&q->asked, &q->fresh);
    memcpy(q->askers, q->next, q->n_next * sizeof(q->next[0]));
    q->n_askers = q->n_next;
    q->n_next = 0;
    q->round = true;
    q->round_index = consensus_commit_index(q->env->consensus);
    q->number++;
    q->confirmed[0] = q->env->self;
    q->n_confirmed = 1;
    ask_voters(q);
    finish_round(q);
}

static void lead(struct quorum_reads *q)
{
    if (q->round && q->env->now_ms >= q->again_ms)
        ask_voters(q);
    if (!q->round)
        begin_round(q);
}

/* ---- as follower ---- */

static void ask_leader(struct quorum_reads *q)
{
    struct frame *f = frame_new(FRAME_READ, q->env->self, q->leader);
    f->read = (struct frame_read){.session = q->session, .number = q->number};
    bool sent = env_send(q->env, f);
    q->again_ms = q->env->now_ms + (sent ? q->env->heartbeat_ms : RETRY_MS);
}

static void follow(struct quorum_reads *q)
{
    if (q->leader == 0)
        return;
    if (q->asked.first == NULL && q->fresh.first != NULL) {
        queue_move(&q->asked, &q->fresh);
        q->number++;
        ask_leader(q);
    } else if (q->asked.first != NULL && q->env->now_ms >= q->again_ms) {
        ask_leader(q); /* the same number: the answer to the first one is as good */
    }
}

/* ---- frames ---- */

/* One place a member: it has one question at a time. */
static void take_asker(struct quorum_reads *q, const struct frame *f)
{
    unsigned i = 0;
    for (unsigned k = 0; k < q->n_askers; k++)
        if (q->askers[k].id == f->from && q->askers[k].session == f->read.session &&
            q->askers[k].number == f->read.number)
            return; /* in the round that is under way */
    while (i < q->n_next && q->next[i].id != f->from)
        i++;
    if (i == LIMIT_MEMBERS)
        return;
    if (i == q->n_next)
        q->n_next++;
    q->next[i] =
        (struct read_asker){.id = f->from, .session = f->read.session, .number = f->read.number};
}

static void take_read(struct quorum_reads *q, const struct frame *f)
{
    struct read_asker a = {.id = f->from, .session = f->read.session, .number = f->read.number};
    if (consensus_leader(q->env->consensus) == q->env->self)
        take_asker(q, f);
    else
        answer_asker(q, &a, false, 0);
}

static void take_read_index(struct quorum_reads *q, const struct frame *f)
{
    const struct frame_read_index *r = &f->read_index;
    if (q->round || q->asked.first == NULL || r->session != q->session || r->number != q->number)
        return;
    if (r->ok) {
        answered(q, r->index);
    } else {
        q->again_ms = q->env->now_ms + RETRY_MS;
    }
}

/* Who follows the sender in this very term has not voted for a later leader, nor heard one. */
static void take_confirm(struct quorum_reads *q, const struct frame *f)
{
    if (consensus_term(q->env->consensus) != f->confirm.term ||
        consensus_role(q->env->consensus) != CONSENSUS_FOLLOWER ||
        consensus_leader(q->env->consensus) != f->from)
        return;
    struct frame *answer = frame_new(FRAME_CONFIRMED, q->env->self, f->from);
    answer->confirm = f->confirm;
    (void)env_send(q->env, answer);
}

static void take_confirmed(struct quorum_reads *q, const struct frame *f)
{
    if (!q->round || f->confirm.term != q->term || f->confirm.number != q->number ||
        consensus_term(q->env->consensus) != q->term || has_confirmed(q, f->from) ||
        q->n_confirmed == LIMIT_MEMBERS)
        return;
    q->confirmed[q->n_confirmed++] = f->from;
    finish_round(q);
}

void quorum_reads_receive(struct quorum_reads *q, const struct frame *f)
{
    switch (f->type) {
    case FRAME_READ:
        take_read(q, f);
        break;
    case FRAME_READ_INDEX:
        take_read_index(q, f);
        break;
    case FRAME_CONFIRM:
        take_confirm(q, f);
        break;
    case FRAME_CONFIRMED:
        take_confirmed(q, f);
        break;
    default:
        CP_NEVER("a frame that is not about reads");
    }
}

/* ---- the turn ---- */

/* Another leader, or another term: what was asked is asked anew. */
static void look_round(struct quorum_reads *q)
{
    uint64_t leader = consensus_leader(q->env->consensus), term = consensus_term(q->env->consensus);
    if (q->leader == leader && q->term == term)
        return;
    give_up(q);
    answer_askers(q, false);
    if (leader != q->env->self) {
        memcpy(q->askers, q->next, q->n_next * sizeof(q->next[0]));
        q->n_askers = q->n_next;
        q->n_next = 0;
        answer_askers(q, false);
    }
    q->leader = leader;
    q->term = term;
    q->again_ms = 0;
}

void quorum_reads_turn(struct quorum_reads *q)
{
    look_round(q);
    if (q->leader == q->env->self)
        lead(q);
    else
        follow(q);
}

static void give_back(struct quorum_read *r, enum v2_code code, const char *cause)
{
    r->code = code;
    if (cause != NULL)
        buf_span(&r->cause, span_of(cause));
    r->done(r);
}

static void fail_overdue(struct quorum_reads *q, struct read_queue *from, uint64_t now_ns)
{
    struct read_queue all;
    struct quorum_read *r;
    queue_init(&all);
    queue_move(&all, from);
    while ((r = queue_take(&all)) != NULL) {
        if (r->deadline_ns <= now_ns || atomic_load(&r->abandoned)) {
            give_back(r, V2_RAFT_INTERNAL, CAUSE_TIMEOUT);
            continue;
        }
        uint64_t look_ns = look_at_ns(r, now_ns);
        if (look_ns < q->look_ns)
            q->look_ns = look_ns;
        queue_add(from, r);
    }
}

static void finish_behind(struct quorum_reads *q, uint64_t store_index)
{
    struct read_queue all;
    struct quorum_read *r;
    if (q->behind.first == NULL || store_index < q->next_index)
        return;
    queue_init(&all);
    queue_move(&all, &q->behind);
    while ((r = queue_take(&all)) != NULL) {
        if (r->min_index <= store_index)
            give_back(r, V2_OK, NULL);
        else
            add_behind(q, r);
    }
}

void quorum_reads_finish(struct quorum_reads *q, uint64_t applied_index, uint64_t store_index)
{
    struct quorum_read *r;
    while ((r = queue_head(&q->ready)) != NULL && r->index <= applied_index) {
        (void)queue_take(&q->ready);
        if (r->min_index > store_index) {
            add_behind(q, r);
            continue;
        }
        if (r->confirmed != NULL)
            r->confirmed(r);
        give_back(r, V2_OK, NULL);
    }
    finish_behind(q, store_index);
    uint64_t now_ns = q->env->now_ns;
    if (now_ns < q->look_ns)
        return;
    q->look_ns = UINT64_MAX;
    fail_overdue(q, &q->ready, now_ns);
    fail_overdue(q, &q->asked, now_ns);
    fail_overdue(q, &q->fresh, now_ns);
    fail_overdue(q, &q->behind, now_ns);
}

void quorum_reads_fail(struct quorum_reads *q, const char *cause)
{
    struct quorum_read *r;
    queue_move(&q->ready, &q->asked);
    queue_move(&q->ready, &q->fresh);
    queue_move(&q->ready, &q->behind);
    while ((r = queue_take(&q->ready)) != NULL)
        give_back(r, V2_RAFT_INTERNAL, cause);
}

uint64_t quorum_reads_deadline_ms(const struct quorum_reads *q)
{
    bool waits = q->ready.first != NULL || q->asked.first != NULL || q->fresh.first != NULL ||
                 q->behind.first != NULL;
    uint64_t due = waits ? q->look_ns / (uint64_t)NS_PER_MS + 1 : UINT64_MAX;
    if ((q->round || q->asked.first != NULL) && q->leader != 0 && q->again_ms < due)
        due = q->again_ms;
    return due;
}
