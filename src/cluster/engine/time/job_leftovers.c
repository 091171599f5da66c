#include "cluster/engine/time/job_leftovers.h"

#include "cluster/engine/common/env.h"
#include "cluster/engine/requests/writes.h"
#include "data/codec/txn.h"
#include "data/store/edit.h"
#include "data/store/job_keys.h"
#include "data/store/node.h"
#include "data/store/path.h"
#include "data/store/read.h"

#define JOBS_PER_TURN 500
/* Beyond this, the hidden keys of further jobs stay until they expire. */
#define NOTED_BYTES_MAX ((size_t)2 << 20)

/* The transaction that deletes what one job has left. Starts zeroed. */
struct cleanup {
    struct txn txn;
    struct buf keys[QUEUE_HIDDEN_KEYS];
};

static void cleanup_fini(struct cleanup *c)
{
    txn_fini(&c->txn);
    for (size_t i = 0; i < CP_COUNT(c->keys); i++)
        buf_fini(&c->keys[i]);
}

/* Returns false if there is nothing to delete. The conditions spare a job that a rollback has
 * brought back meanwhile. A lease is left to its holder, which would otherwise stop its command. */
static bool plan(struct cleanup *c, struct store *store, struct span job)
{
    struct txn *t = &c->txn;
    const struct node *root = version_root(store_pin(store, ENGINE_SLOT));

    t->condition[t->n_conditions++] = (struct txn_condition){job, TXN_EXISTS, .exists = false};
    for (size_t i = 0; i < QUEUE_HIDDEN_KEYS; i++) {
        struct span key = queue_key_with(job, queue_hidden_prefixes[i], &c->keys[i]);
        const struct node *n = edit_node_at(root, key);

        if (n == NULL || node_is_dir(n) || node_is_tied(n))
            continue;
        t->condition[t->n_conditions++] =
            (struct txn_condition){key, TXN_CREATED, .created = n->created};
        txn_list_add(&t->then)->op = (struct store_op){OP_DELETE, .path = key};
    }
    store_unpin(store, ENGINE_SLOT);
    return t->then.n > 0;
}

static bool leads(const struct job_leftovers *l)
{
    return l->state->consensus != NULL && consensus_role(l->state->consensus) == CONSENSUS_LEADER;
}

/* This runs for each job that is done, and so is cheaper than a plan. */
static bool has_hidden_key(struct store *store, struct span job)
{
    const struct node *queue =
        edit_node_at(version_root(store_pin(store, ENGINE_SLOT)), path_parent(job));
    bool has = false;

    for (enum queue_kind kind = QUEUE_CLAIM; kind < QUEUE_HIDDEN_KEYS && !has; kind++)
        has = job_keys_find(queue, kind, path_name(job)) != NULL;
    store_unpin(store, ENGINE_SLOT);
    return has;
}

void job_leftovers_note(struct job_leftovers *l, struct span key)
{
    if (!queue_is_job_name(path_name(key)) || !leads(l) || l->jobs.len >= NOTED_BYTES_MAX)
        return;
    if (has_hidden_key(l->state->store, key)) {
        buf_span(&l->jobs, key);
        buf_add(&l->jobs, &key.len, sizeof key.len);
    }
}

/* The result stays valid until the next job is noted. */
static struct span take_job(struct buf *jobs)
{
    size_t len;

    jobs->len -= sizeof len;
    memcpy(&len, jobs->ptr + jobs->len, sizeof len);
    jobs->len -= len;
    return span_make(jobs->ptr + jobs->len, len);
}

void job_leftovers_turn(struct job_leftovers *l)
{
    if (l->jobs.len == 0)
        return;
    for (unsigned i = 0; i < JOBS_PER_TURN && l->jobs.len > 0 && leads(l); i++) {
        SCOPED(cleanup) c = {0};
        SCOPED(buf) packed = {0};

        if (!plan(&c, l->state->store, take_job(&l->jobs)))
            continue;

        struct command command = {.kind = txn_pack(&packed, &c.txn)};

        command.txn = buf_as_span(&packed);
        writes_add_own(l->writes, command_encode(&command));
    }
    if (l->jobs.len == 0 || !leads(l))
        job_leftovers_fini(l);
}

uint64_t job_leftovers_deadline_ns(const struct job_leftovers *l)
{
    return l->jobs.len > 0 ? 0 : UINT64_MAX;
}

void job_leftovers_fini(struct job_leftovers *l)
{
    buf_fini(&l->jobs);
    l->jobs = (struct buf){0};
}
