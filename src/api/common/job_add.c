#include "api/common/job_add.h"

#include "api/common/reply.h"
#include "base/mem.h"
#include "base/num.h"
#include "base/proto/queue_names.h"

#include <inttypes.h>

#define OPS_PER_DELAY 2 /* the claim and the note */

static unsigned count_appends(const struct txn_list *l)
{
    unsigned count = 0;
    for (unsigned i = 0; i < l->n; i++)
        count += l->op[i].op.verb == OP_POST;
    return count;
}

static bool refuse(const char *cause, struct api_result *out)
{
    api_error(&out->reply, V2_INVALID_FIELD, span_of(cause), 0);
    return true;
}

/* Returns true if `out` has a refusal. */
static bool refuse_list(const struct txn_list *l, const struct job_delay *delays, unsigned count,
                        struct api_result *out)
{
    unsigned ops = l->n;
    for (const struct job_delay *d = delays; d < delays + count; d++) {
        if (d->list != l)
            continue;
        const struct store_op *op = &l->op[d->at].op;
        if ((op->flags & OP_DIR) != 0)
            return refuse("\"delay\" cannot be used with \"dir\"", out);
        if ((op->flags & OP_HAS_TTL) != 0 && op->ttl_s <= d->delay_s)
            return refuse(
                "\"ttl\" must be longer than \"delay\", or the job would expire before it "
                "is due",
                out);
        ops += OPS_PER_DELAY;
    }
    if (ops > TXN_OPS_MAX)
        return refuse("too many operations: an append with \"delay\" counts as three", out);
    for (unsigned i = 0; i < l->n; i++)
        if (l->op[i].op.verb == OP_POST && job_refuse_queue(l->op[i].op.path, out))
            return true;
    return false;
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
    SCOPED(buf) key = {0};
    for (uint64_t i = 0; i < count; i++) {
        buf_clear(&key);
        buf_printf(&key, "/" QUEUE_OWN_PREFIX "next-%0*" PRIu64, QUEUE_NAME_DIGITS, i);
        job_txn_add(&t, (struct store_op){OP_PUT, .flags = OP_HAS_TTL, .ttl_s = 1,
                                          .path = buf_as_span(&key)});
    }
    (void)job_txn_propose(call, &t, reply_with_names, out);
}

/* An append without a delay gets a name too, so that the jobs stay in the order of the list. */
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

static void add_hidden_keys(const struct job_delay *d, uint64_t now_s, struct job_txn *texts)
{
    struct store_op job = d->list->op[d->at].op;
    struct txn_list *hidden = &texts->txn.then;
    texts->job_ttl_s = (job.flags & OP_HAS_TTL) != 0 ? job.ttl_s : 0;
    job_txn_claim(texts, job.path, SPAN(QUEUE_DELAYED), d->delay_s, OP_EXIST_ANY);
    job_txn_note(texts, job.path, (struct job_note){.due_s = now_s + d->delay_s}, OP_EXIST_ANY);
    for (unsigned i = 0; i < hidden->n; i++)
        *txn_list_add(d->list) = hidden->op[i];
    hidden->n = 0;
}

bool job_delay_plan(const struct api_call *call, struct txn *t, const struct job_delay *delays,
                    unsigned count, struct job_txn *texts, struct api_result *out)
{
    if (refuse_list(&t->then, delays, count, out) || refuse_list(&t->otherwise, delays, count, out))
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
    for (unsigned i = 0; i < count; i++)
        add_hidden_keys(&delays[i], now_s, texts);
    return true;
}
