#include "api/queue/job_choice.h"

#include "api/common/job.h"
#include "base/clock.h"
#include "base/hash.h"
#include "base/num.h"
#include "base/proto/queue_names.h"
#include "data/store/job_keys.h"
#include "data/store/node.h"
#include "data/store/read.h"

#include <inttypes.h>
#include <stdio.h>

#define CONTEST_NS NS_PER_S /* after a loss */

/* ---- reservations ---- */

static struct job_reservation *reservation_of(struct job_choices *c, uint64_t job_index)
{
    return &c->reservations[job_index % CP_COUNT(c->reservations)];
}

static bool is_reserved(struct job_choices *c, const struct node *job, uint64_t version_index)
{
    struct job_reservation *r = reservation_of(c, job->modified);
    return atomic_load(&r->job_index) == job->modified ||
           atomic_load(&r->taken_index) > version_index;
}

void job_choice_release(struct job_choices *c, uint64_t job_index, uint64_t taken_index)
{
    struct job_reservation *r = reservation_of(c, job_index);
    if (taken_index != 0)
        atomic_store(&r->taken_index, taken_index);
    atomic_compare_exchange_strong(&r->job_index, &job_index, 0);
}

bool job_choice_reserve_this(struct job_choices *c, const struct version *v, const struct node *job)
{
    struct job_reservation *r = reservation_of(c, job->modified);
    if (atomic_exchange(&r->job_index, job->modified) == job->modified)
        return false;
    if (atomic_load(&r->taken_index) <= version_index(v))
        return true;
    job_choice_release(c, job->modified, 0);
    return false;
}

/* ---- contests with other members ---- */

struct share {
    unsigned rank, members;
};

void job_choice_note_loss(struct job_choices *c, struct span queue, unsigned rank, unsigned members)
{
    uint64_t hash = hash_bytes(queue);
    struct job_contest *contest = &c->contests[hash % CP_COUNT(c->contests)];
    atomic_store(&contest->rank, rank);
    atomic_store(&contest->members, members);
    atomic_store(&contest->end_ns, clock_mono_ns(&clock_system) + CONTEST_NS);
    atomic_store(&contest->queue_hash, hash);
}

/* Without a contest, all jobs are this member's own. */
static struct share share_of(struct job_choices *c, struct span queue)
{
    uint64_t hash = hash_bytes(queue);
    struct job_contest *contest = &c->contests[hash % CP_COUNT(c->contests)];
    if (atomic_load(&contest->queue_hash) != hash ||
        atomic_load(&contest->end_ns) <= clock_mono_ns(&clock_system))
        return (struct share){0, 1};
    return (struct share){atomic_load(&contest->rank), atomic_load(&contest->members)};
}

/* All members must compute the same. The index is mixed, because jobs often come at even steps. */
static bool is_own(const struct node *job, struct share share)
{
    uint64_t mixed = job->modified * UINT64_C(0x9e3779b97f4a7c15) >> 32;
    return share.members <= 1 || mixed % share.members == share.rank;
}

/* ---- the search ---- */

struct search {
    struct job_choices *choices;
    struct job_runs *runs;
    struct share share;
    uint64_t old_index;
};

struct choice {
    const struct node *job;  /* may be NULL */
    uint64_t since_index;    /* it has waited since then */
    const struct node *last; /* of a full window with only tried jobs of this member; or NULL */
};

/* Looks at the next JOB_CHOICE_WINDOW free jobs. Of those of other members it returns a random one,
 * because a third member may want one too. */
static struct choice choose_in_window(const struct search *s, struct job_walk *w)
{
    const struct node *others[JOB_CHOICE_WINDOW], *job;
    struct choice best = {.since_index = UINT64_MAX};
    unsigned seen = 0, count = 0, old_count = 0;
    while (seen < JOB_CHOICE_WINDOW && (job = job_walk_next_free(w, s->runs)) != NULL) {
        if (is_reserved(s->choices, job, w->version_index))
            continue;
        seen++;
        if (!is_own(job, s->share)) {
            others[count++] = job;
            old_count = job->modified <= s->old_index ? count : old_count;
            continue;
        }
        const struct node *note = job_keys_find(w->dir, QUEUE_NOTE, node_key(job));
        bool is_tried = job_read_note(job, note).attempts > 0;
        uint64_t since_index = is_tried ? note->created : job->modified;
        if (since_index < best.since_index)
            best = (struct choice){job, since_index, NULL};
        if (!is_tried)
            return best;
    }
    unsigned among = count == JOB_CHOICE_WINDOW ? count : old_count;
    if (best.job != NULL)
        best.last = seen == JOB_CHOICE_WINDOW ? job : NULL;
    else if (among > 0)
        best.job = others[rand_u64() % among];
    return best;
}

/* Tried jobs that fill the window would keep it to themselves. So a second window then goes round
 * the rest of the queue, and stays wherever a job has waited longer. Queues that share a slot
 * only disturb that round. */
static const struct node *choose(const struct search *s, struct job_walk *w)
{
    struct choice first = choose_in_window(s, w);
    if (first.last == NULL)
        return first.job;
    _Atomic uint64_t *place =
        &s->choices->second_windows[w->queue_hash % CP_COUNT(s->choices->second_windows)];
    char name[QUEUE_NAME_DIGITS + 1];
    snprintf(name, sizeof name, "%0*" PRIu64, QUEUE_NAME_DIGITS, atomic_load(place));
    if (span_cmp(span_of(name), node_key(first.last)) > 0)
        job_walk_seek(w, span_of(name));
    struct choice second = choose_in_window(s, w);
    if (second.since_index < first.since_index)
        return second.job;
    uint64_t next;
    atomic_store(place, second.last != NULL && num_u64(node_key(second.last), &next) ? next : 0);
    return first.job;
}

const struct node *job_choice_reserve(struct job_choices *c, struct job_runs *runs,
                                      const struct version *v, struct span queue,
                                      uint64_t old_index)
{
    const struct search search = {c, runs, share_of(c, queue), old_index};
    const struct node *job;
    do {
        struct job_walk w;
        job = job_walk_begin(&w, v, queue) ? choose(&search, &w) : NULL;
    } while (job != NULL && !job_choice_reserve_this(c, v, job));
    return job;
}
