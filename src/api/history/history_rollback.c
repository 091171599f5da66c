#include "api/history/history_rollback.h"

#include "api/common/etag.h"
#include "api/common/reply.h"
#include "api/common/write.h"
#include "base/json/jsonw.h"
#include "data/store/past_list.h"
#include "data/store/rollback.h"

#include <inttypes.h>

/* ---- the description ---- */

/* `value` may be NULL. */
static void add_node(struct buf *b, const char *name, struct span key, bool dir,
                     const struct span *value)
{
    buf_printf(b, ",\"%s\":{\"key\":", name);
    jsonw_str(b, key);
    if (dir) {
        buf_lit(b, ",\"dir\":true");
    } else if (value != NULL) {
        buf_lit(b, ",\"value\":");
        jsonw_str(b, *value);
    }
    buf_char(b, '}');
}

static void add_change(struct buf *b, const struct version *v, const struct txn_op *step,
                       bool values)
{
    const struct store_op *op = &step->op;
    bool deletes = op->verb == OP_DELETE;
    buf_printf(b, "{\"action\":\"%s\"", deletes ? "delete" : "set");
    add_node(b, "node", op->path, (op->flags & OP_DIR) != 0,
             values && !deletes ? &op->value : NULL);

    const struct node *present;
    size_t missing;
    if (!step->after_delete && read_find(v, op->path, &present, &missing) == V2_OK) {
        struct node_view view;
        node_view(present, &view);
        add_node(b, "prevNode", op->path, view.dir, values ? &view.value : NULL);
        if (view.dir)
            buf_printf(b, ",\"count\":%" PRIu64, node_file_count(present));
    }
    buf_char(b, '}');
}

/* Counts what this request does. A dry run counts all steps. */
static void add_plan(struct buf *b, const struct version *v, const struct history_request *h,
                     const struct rollback *plan)
{
    const struct txn_list *ops = &plan->txn.then;
    uint64_t all = plan->written + plan->deleted;
    uint64_t counted = all, deleted = plan->deleted;
    if (!h->dry_run) {
        counted = ops->n;
        deleted = 0;
        for (unsigned i = 0; i < ops->n; i++)
            deleted += ops->op[i].op.verb == OP_DELETE;
    }
    buf_printf(b, ",\"treeIndex\":%" PRIu64, plan->txn.condition[0].tree);
    buf_printf(b, ",\"written\":%" PRIu64 ",\"deleted\":%" PRIu64, counted - deleted, deleted);
    buf_printf(b, ",\"skipped\":%" PRIu64 ",\"remaining\":%" PRIu64, plan->left_alone,
               all - ops->n);
    buf_lit(b, ",\"changes\":[");
    unsigned shown = 0;
    for (; shown < ops->n && b->len < HISTORY_PAGE_BYTES; shown++) {
        if (shown > 0)
            buf_char(b, ',');
        add_change(b, v, &ops->op[shown], !h->keys);
    }
    buf_printf(b, "],\"more\":%s", shown < counted ? "true" : "false");
}

static uint64_t newest_change(const struct version *v, struct span key)
{
    struct past_list list;
    struct past_item newest;
    past_list_begin(&list, version_past(v), key, UINT64_MAX);
    uint64_t index = past_list_next(&list, &newest) ? newest.change->index : 0;
    past_list_fini(&list);
    return index;
}

/* Everything but the resulting index, which end_body adds. */
static void begin_body(struct buf *b, const struct version *v, const struct history_request *h,
                       uint64_t to, const struct rollback *plan)
{
    buf_printf(b, "{\"to\":%" PRIu64, to);
    if (h->to.kind == PAST_BEFORE_NEWEST)
        buf_printf(b, ",\"undone\":%" PRIu64, newest_change(v, h->key));
    add_plan(b, v, h, plan);
}

static void end_body(struct api_reply *out)
{
    buf_printf(&out->body, ",\"index\":%" PRIu64 "}\n", out->etcd_index);
}

/* ---- the transaction ---- */

static void reply(struct api_write *write, struct api_reply *out)
{
    if (!api_write_begin_reply(write, out))
        return;
    out->body = write->text;
    write->text = (struct buf){0};
    end_body(out);
}

/* The steps are kept too. They must not push the state at TO out of the history. */
static enum v2_code judge_steps(const struct api_call *call, struct span key, uint64_t to,
                                const struct rollback *plan, struct buf *cause)
{
    const struct past_rule *rule = past_rule_of(version_past(view_version(call->view)), key);
    uint64_t bytes =
        plan->kept_bytes + (plan->written + plan->deleted) * call->view->caller.user.len;
    for (size_t i = past_changes_until(rule, to); i < rule->n_changes; i++)
        bytes += rule->changes[i]->size;
    if (bytes <= rule->bytes)
        return V2_OK;
    buf_printf(cause,
               "the steps would push index %" PRIu64 " out of the history: first raise its limit "
               "with `copse history --keep %" PRIu64 "s --max-bytes %" PRIu64 "M ",
               to, rule->age_s, (bytes >> 20) + 1);
    buf_span(cause, past_rule_key(rule));
    buf_char(cause, '`');
    return V2_TOO_MANY_KEYS;
}

static enum v2_code judge(const struct api_call *call, const struct history_request *h, uint64_t to,
                          const struct rollback *plan, struct buf *cause)
{
    struct span if_match = call->rq->if_match;
    uint64_t tag = plan->txn.condition[0].tree;
    bool must_exist = span_eq(if_match, SPAN("*"));
    if (if_match.ptr != NULL && (must_exist ? tag == 0 : !etag_matches(if_match, &tag))) {
        buf_printf(cause, "If-Match does not name the current ETag, \"%" PRIu64 "\"", tag);
        return V2_TEST_FAILED;
    }
    if (plan->complete || h->dry_run)
        return V2_OK;
    /* Without an index, a second step would undo the first. */
    if (h->partial && h->to.kind != PAST_BEFORE_NEWEST)
        return judge_steps(call, h->key, to, plan, cause);
    buf_printf(cause,
               "%" PRIu64 " changes do not fit into one transaction: use `copse rollback "
               "--in-steps`, or repeat the request with \"to\" and \"partial\"",
               plan->written + plan->deleted);
    return V2_TOO_MANY_KEYS;
}

void history_rollback(const struct api_call *call, const struct history_request *h,
                      struct api_result *out)
{
    uint64_t to;
    /* Without a quorum read, a member that lags could find nothing to do. */
    if (api_waits(call, true, h->to.index, out) || api_refuse_loading(call, out) ||
        !api_resolve_past(call, h->key, &h->to, &to, out))
        return;
    const struct version *v = view_version(call->view);
    struct rollback plan;
    struct buf cause = {0};
    rollback_plan(&plan, v, h->key, to);
    enum v2_code code = judge(call, h, to, &plan, &cause);
    if (code != V2_OK) {
        api_error(&out->reply, code, buf_as_span(&cause), version_index(v));
    } else if (h->dry_run || plan.txn.then.n == 0) {
        api_success(&out->reply, version_index(v), call->view->raft_index, call->view->raft_term);
        begin_body(&out->reply.body, v, h, to, &plan);
        end_body(&out->reply);
        out->reply.results = mem_alloc(0); /* an empty list: no line in the audit log */
    } else {
        struct api_write *write = api_propose_txn(call, &plan.txn, reply, out);
        if (write != NULL)
            begin_body(&write->text, v, h, to, &plan);
    }
    buf_fini(&cause);
    rollback_fini(&plan);
}
