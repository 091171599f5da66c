#include "api/common/history_limit.h"

#include "api/common/reply.h"
#include "base/mem.h"
#include "data/store/edit.h"
#include "data/store/history/past.h"

#include <inttypes.h>

struct rule_use {
    uint64_t bytes;
    bool has_deletion;
};

/* Adds what OP takes of each rule to USES, which has the order of the rules. */
static void count_op(const struct api_call *call, const struct store_op *op, struct rule_use *uses)
{
    const struct version *v = view_version(call->view);
    const struct past *past = version_past(v);
    unsigned first, n = past_rules_near(past, op->path, &first);
    for (unsigned at = first; at < first + n; at++) {
        struct span key = past_rule_key(past->rules[at]);
        struct span top = key.len > op->path.len ? key : op->path;
        const struct node *old = edit_node_at(version_root(v), top);
        uses[at].bytes += top.len + call->view->caller.user.len;
        if (op->verb == OP_DELETE || old == NULL || !node_is_dir(old))
            uses[at].bytes += past_change_tree_size(old);
        if (op->verb != OP_DELETE)
            uses[at].bytes += past_change_written_size(top, op->value.len);
        else if (old != NULL && (op->flags & OP_RECURSIVE) != 0)
            uses[at].has_deletion = true;
    }
}

static void refuse(const struct past_rule *rule, uint64_t bytes, struct api_reply *reply)
{
    SCOPED(buf) cause = {0};
    buf_printf(&cause,
               "this deletion is too large for the key history, so it has no undo. Delete the "
               "keys in parts, or first give copse history the option --off, or the options "
               "--keep %" PRIu64 "s --max-bytes %" PRIu64 "M, for the directory ",
               rule->age_s, ((bytes + rule->used) >> 20) + 1);
    buf_span(&cause, past_rule_key(rule));
    api_error(reply, V2_TOO_MANY_KEYS, buf_as_span(&cause), 0);
}

bool history_limit_refuses(const struct api_call *call, const struct txn_op *ops, unsigned n,
                           size_t message_bytes, struct api_result *out)
{
    bool is_recursive = false;
    for (unsigned i = 0; i < n; i++)
        is_recursive |= ops[i].op.verb == OP_DELETE && (ops[i].op.flags & OP_RECURSIVE) != 0;
    if (!is_recursive || call->api->policy.deletes_beyond_history)
        return false;
    const struct past *past = version_past(view_version(call->view));
    if (past == NULL)
        return false;

    struct rule_use *uses = mem_zalloc(past->n_rules * sizeof *uses);
    for (unsigned i = 0; i < n; i++)
        if (ops[i].op.verb != OP_GET)
            count_op(call, &ops[i].op, uses);
    unsigned at = 0;
    while (at < past->n_rules &&
           (!uses[at].has_deletion || uses[at].bytes + message_bytes <= past->rules[at]->bytes))
        at++;
    /* The limit may just have been raised at another member. */
    if (at < past->n_rules && !api_waits(call, true, 0, out))
        refuse(past->rules[at], uses[at].bytes + message_bytes, &out->reply);
    mem_free(uses);
    return at < past->n_rules;
}
