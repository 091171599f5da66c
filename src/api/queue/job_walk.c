#include "api/queue/job_walk.h"

#include "base/check.h"
#include "base/hash.h"
#include "data/store/edit.h"
#include "data/store/node.h"
#include "data/store/tree.h"

#define LONG_RUN_JOBS 128 /* fewer are passed faster than they are looked up */

/* ---- the walk ---- */

/* Whether the walk is still among the names of claims. */
static bool is_claim(const struct node *n)
{
    return n != NULL && span_starts(node_key(n), SPAN(QUEUE_CLAIM_PREFIX));
}

static struct span name_in_claim(const struct node *claim)
{
    return span_from(node_key(claim), strlen(QUEUE_CLAIM_PREFIX));
}

/* Jobs and claims have the same order, so one walk through each pairs them. */
static void seek_claims(struct job_walk *w, struct span name)
{
    char text[sizeof QUEUE_CLAIM_PREFIX + QUEUE_NAME_DIGITS] = QUEUE_CLAIM_PREFIX;
    CP_ASSERT(name.len <= QUEUE_NAME_DIGITS);
    if (name.len > 0)
        memcpy(text + strlen(QUEUE_CLAIM_PREFIX), name.ptr, name.len);
    (void)read_children_from(&w->claims, w->dir, span_of(text));
    w->claim = read_next(&w->claims);
}

bool job_walk_begin(struct job_walk *w, const struct version *v, struct span queue)
{
    *w = (struct job_walk){.dir = edit_node_at(version_root(v), queue),
                           .queue_hash = hash_bytes(queue),
                           .version_index = version_index(v)};
    if (w->dir == NULL || !node_is_dir(w->dir))
        return false;
    read_children(&w->jobs, w->dir);
    seek_claims(w, SPAN(""));
    return true;
}

void job_walk_seek(struct job_walk *w, struct span name)
{
    read_children_after(&w->jobs, w->dir, name);
    seek_claims(w, name);
    if (is_claim(w->claim) && span_eq(name_in_claim(w->claim), name))
        w->claim = read_next(&w->claims);
}

/* Negative if the walk's claim is that of a job before `job`. */
static int compare_claim(const struct job_walk *w, const struct node *job)
{
    return is_claim(w->claim) ? span_cmp(name_in_claim(w->claim), node_key(job)) : 1;
}

const struct node *job_walk_next(struct job_walk *w, const struct node **claim)
{
    const struct node *n;
    do
        n = read_next(&w->jobs);
    while (n != NULL && (unsigned char)node_key(n).ptr[0] <= '9' &&
           (node_is_dir(n) || !queue_is_job_name(node_key(n))));
    if (n == NULL || (unsigned char)node_key(n).ptr[0] > '9')
        return NULL;
    if (compare_claim(w, n) < 0)
        w->claim = read_next(&w->claims);
    if (compare_claim(w, n) < 0) /* deleted jobs can have left any number of claims */
        seek_claims(w, node_key(n));
    *claim = compare_claim(w, n) == 0 ? w->claim : NULL;
    return n;
}

const struct node *job_walk_next_claimed(struct job_walk *w, const struct node **claim)
{
    while (is_claim(w->claim)) {
        *claim = w->claim;
        w->claim = read_next(&w->claims);
        const struct node *job = tree_find(node_body(w->dir)->kids, name_in_claim(*claim));
        if (job != NULL && !node_is_dir(job) && queue_is_job_name(node_key(job)))
            return job;
    }
    return NULL;
}

/* ---- runs of claimed jobs ---- */

static bool run_holds(const struct job_run *r, uint64_t queue_hash, const char *name)
{
    return r->queue_hash == queue_hash && memcmp(r->first, name, QUEUE_NAME_DIGITS) <= 0 &&
           memcmp(name, r->last, QUEUE_NAME_DIGITS) <= 0;
}

/* Returns the newest run that holds the name, or one with the index 0. It may be newer than the
 * walk's version, which does no harm: its jobs have been claimed or removed by now. */
static struct job_run find_run(struct job_runs *runs, uint64_t queue_hash, const char *name)
{
    struct job_run found = {0};
    pthread_mutex_lock(&runs->lock);
    for (const struct job_run *r = runs->known; r < runs->known + CP_COUNT(runs->known); r++)
        if (r->index > found.index && run_holds(r, queue_hash, name))
            found = *r;
    pthread_mutex_unlock(&runs->lock);
    return found;
}

/* Takes the place of the runs that end in the new one, or else that of the oldest. */
static void remember_run(struct job_runs *runs, const struct job_run *run)
{
    struct job_run *oldest = runs->known;
    pthread_mutex_lock(&runs->lock);
    for (struct job_run *r = runs->known; r < runs->known + CP_COUNT(runs->known); r++) {
        if (r->index <= run->index && run_holds(run, r->queue_hash, r->last))
            *r = (struct job_run){0};
        if (r->index < oldest->index)
            oldest = r;
    }
    *oldest = *run;
    pthread_mutex_unlock(&runs->lock);
}

/* The walk is at the claimed job `name`. Moves it on as far as `known` is still true, and returns
 * the name of the last job that it has passed. */
static struct span jump(struct job_walk *w, struct span name, const struct job_run *known)
{
    const struct node *job = read_last_unchanged(&w->jobs, known->index);
    const struct node *claim = read_last_unchanged(&w->claims, known->index);
    struct span end = span_make(known->last, QUEUE_NAME_DIGITS);
    if (job == NULL || claim == NULL)
        return name;
    if (span_cmp(node_key(job), end) < 0)
        end = node_key(job);
    if (is_claim(claim) && span_cmp(name_in_claim(claim), end) < 0)
        end = name_in_claim(claim);
    if (!queue_is_job_name(end))
        return name;
    job_walk_seek(w, end);
    return end;
}

const struct node *job_walk_next_free(struct job_walk *w, struct job_runs *runs)
{
    struct job_run run = {.queue_hash = w->queue_hash, .index = w->version_index}, known = {0};
    const struct node *job, *claim;
    size_t passed = 0;
    while ((job = job_walk_next(w, &claim)) != NULL && claim != NULL) {
        struct span name = node_key(job);
        if (passed++ == 0)
            memcpy(run.first, name.ptr, QUEUE_NAME_DIGITS);
        if (passed % LONG_RUN_JOBS == 0)
            known = find_run(runs, w->queue_hash, name.ptr);
        if (known.index > 0 && run_holds(&known, w->queue_hash, name.ptr))
            name = jump(w, name, &known);
        memcpy(run.last, name.ptr, QUEUE_NAME_DIGITS);
    }
    if (passed >= LONG_RUN_JOBS)
        remember_run(runs, &run);
    return job;
}
