#include "data/store/history/rollback_jobs.h"

#include "base/mem.h"
#include "data/store/edit.h"
#include "data/store/node.h"
#include "data/store/path.h"

#define SECOND_NS 1000000000
/* Notes and reasons must not make a rollback too large for the memory. */
#define NOTES_BYTES_MAX ((size_t)512 << 10)

static const struct node *past_node_at(const struct past_tree *past, struct span key)
{
    const struct node *n;
    size_t missing;
    return past_tree_find(past, key, &n, &missing) == V2_OK ? n : NULL;
}

/* Whether the plan creates or deletes a value at PATH. */
static bool comes_or_goes(const struct version *v, const struct past_tree *past, struct span path)
{
    const struct node *then = past_node_at(past, path), *now = edit_node_at(version_root(v), path);
    const struct node *only = then != NULL ? then : now;
    return (then == NULL) != (now == NULL) && !node_is_dir(only) && !node_is_temporary(only) &&
           !past_tree_is_below_temporary(past, path) &&
           !read_is_below_temporary(version_root(v), path);
}

/* The removal of a whole queue is one change of its directory, so this finds none of its jobs. */
enum v2_code rollback_jobs_find(struct rollback_jobs *out, const struct rollback_change *r,
                                const struct version *v, struct span key)
{
    enum v2_code code = V2_OK;
    struct past_tree *past = NULL; /* most rollbacks meet no job, and so need none */
    struct past_list list;
    struct past_item item;
    past_list_begin(&list, v, key, UINT64_MAX, r->viewer);
    while (code == V2_OK && out->example.len == 0 && past_list_next(&list, &item) &&
           item.change->index > r->before) {
        if (item.path.len == key.len || !queue_is_job_name(path_name(item.path)))
            continue;
        if (past == NULL)
            past = past_tree_new(v, key, r->before, r->tree_bytes_max);
        if (past == NULL)
            code = V2_NO_MEMORY;
        else if (comes_or_goes(v, past, item.path))
            out->example = item.path;
    }
    past_list_fini(&list);
    past_tree_free(past);
    return code;
}

static bool brings_job_back(const struct version *v, const struct store_op *op)
{
    return op->verb == OP_PUT && (op->flags & OP_DIR) == 0 &&
           queue_is_job_name(path_name(op->path)) &&
           edit_node_at(version_root(v), op->path) == NULL;
}

static struct span copy_of(struct span text)
{
    return span_make(mem_dup(text.ptr, text.len), text.len);
}

/* Plans to write KEY as it was THEN. */
static void add_write(struct txn_list *list, struct span key, const struct node *then,
                      int64_t now_ns)
{
    txn_list_add(list)->op =
        (struct store_op){OP_PUT, .flags = OP_HAS_TTL,
                          .ttl_s = (uint64_t)(node_expires_ns(then) - now_ns - 1) / SECOND_NS + 1,
                          .path = copy_of(key), .value = copy_of(node_value(then))};
}

/* The state at R's index of the keys that one plan reads. */
struct pasts {
    struct past_tree *all; /* of the key of the rollback */
    /* If that key is a job, its hidden keys lie outside of it. NULL: the history lacks one. */
    struct past_tree *beside[QUEUE_HIDDEN_KEYS];
    bool is_one_job;
};

static void pasts_fini(struct pasts *p)
{
    past_tree_free(p->all);
    for (size_t i = 0; i < QUEUE_HIDDEN_KEYS; i++)
        past_tree_free(p->beside[i]);
}

/* Only the claim is indispensable, because the job could otherwise run before its time. */
static enum v2_code read_beside(struct pasts *p, const struct rollback_change *r,
                                const struct version *v, struct span job, struct buf *cause)
{
    SCOPED(buf) text = {0}, ignored = {0};
    for (size_t i = 0; i < QUEUE_HIDDEN_KEYS; i++) {
        struct span key = queue_key_with(job, queue_hidden_prefixes[i], &text);
        uint64_t found;
        enum v2_code code = past_resolve(v, key, &(struct past_when){.index = r->before}, r->viewer,
                                         &found, i == QUEUE_CLAIM ? cause : &ignored);
        if (code != V2_OK && i == QUEUE_CLAIM)
            return code;
        if (code == V2_OK &&
            (p->beside[i] = past_tree_new(v, key, r->before, r->tree_bytes_max)) == NULL)
            return V2_NO_MEMORY;
    }
    return V2_OK;
}

static void add_hidden_keys(struct rollback_jobs *out, const struct pasts *p, struct span job,
                            int64_t now_ns)
{
    SCOPED(buf) text = {0};
    const struct node *job_then = past_node_at(p->all, job);
    bool is_delayed = false;
    for (size_t i = 0; i < QUEUE_HIDDEN_KEYS; i++) {
        const struct past_tree *past = p->is_one_job ? p->beside[i] : p->all;
        struct span key = queue_key_with(job, queue_hidden_prefixes[i], &text);
        const struct node *then = past != NULL ? past_node_at(past, key) : NULL;
        if (then == NULL || node_expires_ns(then) <= now_ns)
            continue;
        if (i == QUEUE_CLAIM) {
            is_delayed = queue_state_of(node_value(then)) == JOB_DELAYED;
            if (is_delayed)
                add_write(&out->delays, key, then, now_ns);
        } else if ((i == QUEUE_REASON || is_delayed) &&
                   queue_note_counts(then->created, job_then->modified) &&
                   (out->notes_bytes += key.len + then->value_len) <= NOTES_BYTES_MAX) {
            add_write(&out->notes, key, then, now_ns);
        }
    }
}

enum v2_code rollback_jobs_plan_delays(struct rollback_jobs *out, const struct rollback_change *r,
                                       const struct version *v, struct span key, struct buf *cause)
{
    const struct txn_list *ops = &r->plan.txn.then;
    unsigned first = 0;
    while (first < ops->n && !brings_job_back(v, &ops->op[first].op))
        first++;
    if (first == ops->n)
        return V2_OK;

    SCOPED(pasts) p = {.all = past_tree_new(v, key, r->before, r->tree_bytes_max),
                       .is_one_job = span_eq(ops->op[first].op.path, key)};
    enum v2_code code = p.all == NULL  ? V2_NO_MEMORY
                        : p.is_one_job ? read_beside(&p, r, v, key, cause)
                                       : V2_OK;
    for (unsigned i = first; code == V2_OK && i < ops->n; i++)
        if (brings_job_back(v, &ops->op[i].op))
            add_hidden_keys(out, &p, ops->op[i].op.path, r->now_ns);
    return code;
}

static void free_writes(struct txn_list *list)
{
    for (unsigned i = 0; i < list->n; i++) {
        mem_free((void *)(uintptr_t)list->op[i].op.path.ptr);
        mem_free((void *)(uintptr_t)list->op[i].op.value.ptr);
    }
    mem_free(list->op);
}

void rollback_jobs_fini(struct rollback_jobs *jobs)
{
    free_writes(&jobs->delays);
    free_writes(&jobs->notes);
    *jobs = (struct rollback_jobs){0};
}
