#include "api/queue/running_jobs.h"

#include "base/hash.h"
#include "base/mem.h"
#include "data/store/edit.h"
#include "data/store/node.h"
#include "data/store/read.h"

#define MANY_CLAIMS         128   /* fewer are passed faster than they are remembered */
#define REMEMBERED_JOBS_MAX 16384 /* of one queue */

/* ---- what the member remembers ---- */

/* The caller gets a reference to the jobs, which are NULL if the queue has no list. */
static struct running_list recall(struct running_lists *known, uint64_t queue_hash)
{
    struct running_list found = {0};
    pthread_mutex_lock(&known->lock);
    for (size_t i = 0; i < CP_COUNT(known->lists); i++)
        if (known->lists[i].jobs != NULL && known->lists[i].queue_hash == queue_hash)
            found = known->lists[i];
    if (found.jobs != NULL)
        (void)blob_ref(found.jobs);
    pthread_mutex_unlock(&known->lock);
    return found;
}

/* Takes the reference. The list takes the place of its queue's, or else that of the oldest. */
static void remember(struct running_lists *known, struct running_list list)
{
    struct running_list *place = known->lists;
    pthread_mutex_lock(&known->lock);
    for (struct running_list *l = known->lists; l < known->lists + CP_COUNT(known->lists); l++)
        if (l->queue_hash == list.queue_hash ||
            (place->queue_hash != list.queue_hash && l->index < place->index))
            place = l;
    struct blob *dropped = list.jobs;
    if (place->queue_hash != list.queue_hash || place->index < list.index) {
        dropped = place->jobs;
        *place = list;
    }
    pthread_mutex_unlock(&known->lock);
    blob_unref(dropped);
}

/* ---- the search ---- */

uint32_t running_jobs_hash(struct span worker)
{
    return (uint32_t)hash_bytes(worker);
}

static struct running_job *add_job(struct running_jobs *jobs)
{
    jobs->items = mem_grow(jobs->items, jobs->count, sizeof *jobs->items);
    return &jobs->items[jobs->count++];
}

static void add_if_running(struct running_jobs *jobs, const struct node *claim)
{
    struct span name = node_key(claim);
    if (queue_state_of(node_value(claim)) != JOB_RUNNING || queue_kind_of(name) != QUEUE_CLAIM)
        return;
    struct running_job *job = add_job(jobs);
    memcpy(job->name, name.ptr + name.len - QUEUE_NAME_DIGITS, QUEUE_NAME_DIGITS);
    job->worker_hash = running_jobs_hash(node_value(claim));
}

/* Adds the remembered jobs whose claims are from `first` to `last`, and advances `rest`. */
static void add_unchanged(struct running_jobs *jobs, struct span *rest, const struct node *first,
                          const struct node *last)
{
    char text[sizeof QUEUE_CLAIM_PREFIX + QUEUE_NAME_DIGITS] = QUEUE_CLAIM_PREFIX;
    struct span claim = span_make(text, sizeof text - 1);
    struct running_job job;
    for (; rest->len > 0; *rest = span_from(*rest, sizeof job)) {
        memcpy(&job, rest->ptr, sizeof job);
        memcpy(text + strlen(QUEUE_CLAIM_PREFIX), job.name, QUEUE_NAME_DIGITS);
        if (node_cmp(claim, last) > 0)
            return;
        if (node_cmp(claim, first) >= 0)
            *add_job(jobs) = job;
    }
}

void running_jobs_find(struct running_jobs *out, struct running_lists *known,
                       const struct version *v, struct span queue)
{
    const struct node *dir = edit_node_at(version_root(v), queue), *claim;
    if (dir == NULL)
        return;
    uint64_t queue_hash = hash_bytes(queue), passed = 0;
    struct running_list old = recall(known, queue_hash);
    struct span rest = old.jobs != NULL ? blob_span(old.jobs) : SPAN("");
    struct read_cursor claims;
    (void)read_children_from(&claims, dir, SPAN(QUEUE_CLAIM_PREFIX));
    while ((claim = read_next(&claims)) != NULL &&
           span_starts(node_key(claim), SPAN(QUEUE_CLAIM_PREFIX))) {
        const struct node *last = old.jobs != NULL ? read_last_unchanged(&claims, old.index) : NULL;
        if (last != NULL) {
            add_unchanged(out, &rest, claim, last);
            read_children_after(&claims, dir, node_key(last));
        } else {
            add_if_running(out, claim);
            passed++;
        }
    }
    blob_unref(old.jobs);
    if (passed >= MANY_CLAIMS && out->count <= REMEMBERED_JOBS_MAX)
        remember(known, (struct running_list){
                            queue_hash, version_index(v),
                            blob_copy(span_make(out->items, out->count * sizeof *out->items))});
}

void running_jobs_fini(struct running_jobs *jobs)
{
    mem_free(jobs->items);
    *jobs = (struct running_jobs){0};
}
