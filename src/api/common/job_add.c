#include "api/common/job_add.h"

#include "api/common/reply.h"
#include "base/json/jsonw.h"
#include "base/mem.h"
#include "base/num.h"
#include "base/proto/url.h"
#include "data/store/edit.h"
#include "data/store/node.h"
#include "data/store/path.h"
#include "data/store/read.h"

#define OPS_PER_DELAY 2 /* the claim and the note */

#define ID_SUFFIX "-00000000000000000000" /* every hidden name ends with the name of a job */
_Static_assert(sizeof ID_SUFFIX == sizeof "-" + QUEUE_NAME_DIGITS, "the suffix has a whole name");

/* ---- ids ---- */

const char *job_add_id_fault(const struct job_id *id, bool has_window)
{
    if (id->text.ptr == NULL)
        return has_window ? "\"window\" needs \"id\", and says how long that is remembered" : NULL;
    if (id->text.len == 0 || id->text.len > QUEUE_ID_BYTES)
        return "the id of a job must have from 1 to 255 bytes";
    if (id->window_s == 0 || id->window_s > QUEUE_DELAY_MAX_S)
        return "\"window\" must be a number of seconds from 1 to 2592000";
    return NULL;
}

static struct span key_of_id(struct span queue, struct span id, struct buf *out)
{
    buf_clear(out);
    buf_reserve(out, queue.len + sizeof "/" QUEUE_ID_PREFIX ID_SUFFIX + id.len);
    (void)queue_key_in(queue, SPAN(QUEUE_ID_PREFIX), out);
    url_escape_query(out, id);
    buf_lit(out, ID_SUFFIX);
    return buf_as_span(out);
}

struct event *job_add_find_id(const struct api_call *call, struct span queue, struct span id)
{
    SCOPED(buf) key = {0}, json = {0};
    const struct node *n =
        edit_node_at(version_root(view_version(call->view)), key_of_id(queue, id, &key));
    if (n == NULL)
        return NULL;
    bool has_name = !node_is_dir(n) && queue_is_job_name(node_value(n)); /* else it was edited */
    struct span job =
        has_name ? queue_key_in(queue, node_value(n), &key) : queue_key_at(queue, 0, &key);
    buf_lit(&json, "{\"action\":\"get\",\"node\":{\"key\":");
    jsonw_str(&json, job);
    buf_lit(&json, "},\"duplicate\":true}\n");
    return event_new(V2_GET, 0, job, buf_as_span(&json));
}

bool job_add_has_lost(const struct api_write *write)
{
    const struct proposal *p = &write->proposal;
    return p->code == V2_NODE_EXIST && queue_kind_of(buf_as_span(&p->cause)) == QUEUE_ID;
}

/* ---- refusals ---- */

static bool refuse(const char *cause, struct api_result *out)
{
    api_error(&out->reply, V2_INVALID_FIELD, span_of(cause), 0);
    return true;
}

/* These return true if `out` has a refusal. */
static bool refuse_addition(const struct job_addition *a, struct api_result *out)
{
    const struct store_op *op = &a->list->op[a->at].op;
    bool has_id = a->id.text.ptr != NULL;
    SCOPED(buf) key = {0};
    if ((op->flags & OP_DIR) != 0)
        return refuse(has_id ? "an id cannot be used with \"dir\""
                             : "\"delay\" cannot be used with \"dir\"",
                      out);
    if (a->delay_s > 0 && (op->flags & OP_HAS_TTL) != 0 && op->ttl_s <= a->delay_s)
        return refuse(
            "\"ttl\" must be longer than \"delay\", or the job would expire before it is due", out);
    if (job_refuse_queue(op->path, out))
        return true;
    return has_id && op->path.len >= LIMIT_PATH_DEPTH /* else it is far from both limits */ &&
           !api_is_clean_path(key_of_id(op->path, a->id.text, &key)) &&
           refuse("the key of the queue is too long for this id", out);
}

static bool refuse_list(const struct txn_list *l, const struct job_addition *additions,
                        unsigned count, struct api_result *out)
{
    unsigned ops = l->n, ids = 0;
    bool has_ids = false; /* in either list */
    for (const struct job_addition *a = additions; a < additions + count; a++) {
        has_ids = has_ids || a->id.text.ptr != NULL;
        if (a->list != l)
            continue;
        if (refuse_addition(a, out))
            return true;
        ops += a->delay_s > 0 ? OPS_PER_DELAY : 0;
        ids += a->id.text.ptr != NULL;
    }
    if (ops > TXN_OPS_MAX)
        return refuse("too many operations: an append with \"delay\" counts as three", out);
    if (ops + ids > TXN_OPS_MAX)
        return refuse("too many operations: each \"id\" counts as one", out);
    for (unsigned i = 0; i < l->n; i++) {
        const struct store_op *op = &l->op[i].op;
        if (op->verb == OP_POST && job_refuse_queue(op->path, out))
            return true;
        /* Its failure would count as a lost race, and the request would never end. */
        if (has_ids && queue_kind_of(op->path) == QUEUE_ID)
            return refuse("a transaction with \"id\" cannot also name the hidden key of an id",
                          out);
    }
    return false;
}

/* ---- the first write ---- */

static unsigned count_appends(const struct txn_list *l)
{
    unsigned count = 0;
    for (unsigned i = 0; i < l->n; i++)
        count += l->op[i].op.verb == OP_POST;
    return count;
}

/* The continuation after the first write. */
struct used_indexes {
    struct api_continuation continuation;
    uint64_t last;
};

/* This write is not the caller's, so it has no results for the audit log. */
static void reply_with_names(struct api_write *write, struct api_reply *out)
{
    if (!api_write_begin_reply(write, out))
        return;
    struct used_indexes *used = mem_zalloc(sizeof *used);
    used->last = write->proposal.etcd_index;
    write->continuation = &used->continuation;
    api_write_go_on(write, out);
    while (out->n_results > 0)
        event_unref(out->results[--out->n_results]);
}

/* The keys lie outside the queues, because the conditions of the request may yet turn out false. */
static void propose_names(const struct api_call *call, unsigned count, struct api_result *out)
{
    SCOPED(job_txn) t = {0};
    SCOPED(buf) name = {0}, text = {0};
    for (uint64_t i = 0; i < count; i++) {
        struct span key =
            queue_key_with(queue_key_at(SPAN(""), i, &name), QUEUE_OWN_PREFIX "next-", &text);
        job_txn_add(&t, (struct store_op){OP_PUT, .flags = OP_HAS_TTL, .ttl_s = 1, .path = key});
    }
    (void)job_txn_propose(call, &t, reply_with_names, out);
}

/* ---- the second write ---- */

/* A plain append gets a name too, so that the jobs stay in the order of the list. */
static void name_jobs(struct txn_list *l, uint64_t index, struct job_txn *texts)
{
    SCOPED(buf) key = {0};
    for (unsigned i = 0; i < l->n; i++) {
        struct store_op *op = &l->op[i].op;
        if (op->verb == OP_POST)
            *op = (struct store_op){OP_PUT,
                                    OP_EXIST_NO,
                                    op->flags & (OP_DIR | OP_HAS_TTL | OP_HAS_MODE | OP_MODE),
                                    .ttl_s = op->ttl_s,
                                    .path =
                                        job_txn_copy(texts, queue_key_at(op->path, index++, &key)),
                                    .value = op->value};
    }
}

static void add_hidden_keys(const struct job_addition *a, uint64_t now_s, struct job_txn *texts)
{
    struct store_op job = a->list->op[a->at].op;
    struct txn_list *hidden = &texts->txn.then;
    SCOPED(buf) key = {0};
    texts->job_ttl_s = (job.flags & OP_HAS_TTL) != 0 ? job.ttl_s : 0;
    if (a->delay_s > 0) {
        job_txn_claim(texts, job.path, SPAN(QUEUE_DELAYED), a->delay_s, OP_EXIST_ANY);
        job_txn_note(texts, job.path, (struct job_note){.due_s = now_s + a->delay_s}, OP_EXIST_ANY);
    }
    if (a->id.text.ptr != NULL)
        job_txn_add(texts,
                    (struct store_op){OP_PUT, OP_EXIST_NO, OP_HAS_TTL, .ttl_s = a->id.window_s,
                                      .path = key_of_id(path_parent(job.path), a->id.text, &key),
                                      .value = path_name(job.path)});
    for (unsigned i = 0; i < hidden->n; i++)
        *txn_list_add(a->list) = hidden->op[i];
    hidden->n = 0;
}

/* A duplicate is an operation without a key. */
static void drop_duplicates(struct txn_list *l)
{
    unsigned kept = 0;
    for (unsigned i = 0; i < l->n; i++)
        if (l->op[i].op.path.ptr != NULL)
            l->op[kept++] = l->op[i];
    l->n = kept;
}

bool job_add_plan(const struct api_call *call, struct txn *t, struct job_addition *additions,
                  unsigned count, struct job_txn *texts, struct api_result *out)
{
    if (refuse_list(&t->then, additions, count, out) ||
        refuse_list(&t->otherwise, additions, count, out))
        return false;
    unsigned names = (unsigned)num_max(count_appends(&t->then), count_appends(&t->otherwise));
    if (call->rq->continuation == NULL) {
        propose_names(call, names, out);
        return false;
    }
    const struct used_indexes *used =
        CP_CONTAINER_OF(call->rq->continuation, struct used_indexes, continuation);
    uint64_t first_index = used->last + 1 - names, now_s = job_now_s(call);
    name_jobs(&t->then, first_index, texts);
    name_jobs(&t->otherwise, first_index, texts);
    /* After the first write, this member has every id that was acknowledged before the request. */
    for (struct job_addition *a = additions; a < additions + count; a++) {
        struct span *key = &a->list->op[a->at].op.path;
        if (a->id.text.ptr != NULL)
            a->duplicate = job_add_find_id(call, path_parent(*key), a->id.text);
        if (a->duplicate != NULL)
            *key = (struct span){0};
        else
            add_hidden_keys(a, now_s, texts);
    }
    drop_duplicates(&t->then);
    drop_duplicates(&t->otherwise);
    unsigned at;
    if (txn_keys_apart(&t->then, &at) && txn_keys_apart(&t->otherwise, &at))
        return true;
    return !refuse("two appends to one queue have the same \"id\"", out);
}
