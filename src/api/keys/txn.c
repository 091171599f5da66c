/* txn: POST /v2/txn. Several operations at once, if conditions hold. */
#include "api/common/identity.h"
#include "api/keys/txn_body.h"

#include "base/mem.h"
#include "data/codec/command.h"
#include "data/codec/txn.h"

static bool may(const struct identity *who, enum grant_need need, struct span key, bool recursive,
                struct api_result *out)
{
    return identity_admit(
        who, &(struct grant_ask){.need = need, .key = key, .recursive = recursive}, out);
}

static bool may_list(const struct identity *who, const struct txn_list *l, struct api_result *out)
{
    for (unsigned i = 0; i < l->n; i++) {
        const struct store_op *op = &l->op[i].op;
        if (!may(who, op->verb == OP_GET ? GRANT_READ : GRANT_WRITE, op->path,
                 (op->flags & OP_RECURSIVE) != 0, out) ||
            (l->op[i].lease.len > 0 && !may(who, GRANT_WRITE, l->op[i].lease, false, out)))
            return false;
    }
    return true;
}

/* Both lists, whichever will be chosen: else a condition would tell what may not be read. */
static bool admit(const struct api_call *call, const struct txn *t, struct api_result *out)
{
    struct identity who;
    if (!identity_find(call, &who, out))
        return false;
    bool all = may_list(&who, &t->then, out) && may_list(&who, &t->otherwise, out);
    for (unsigned i = 0; all && i < t->n_conditions; i++)
        all = may(&who, GRANT_READ, t->condition[i].key, false, out);
    identity_end(&who);
    return all;
}

static void propose(const struct txn *t, struct api_result *out)
{
    struct buf packed = {0};
    txn_pack(&packed, t);
    (void)api_propose(out, &(struct command){.kind = COMMAND_TXN, .txn = buf_as_span(&packed)});
    buf_fini(&packed);
}

void txn_handle(const struct api_call *call, struct api_result *out)
{
    if (api_refuse_foreign(call, out))
        return;
    if (call->rq->body_too_large) {
        api_error(&out->reply, V2_INVALID_FORM, SPAN("http: POST too large"), 0);
        return;
    }
    struct txn_body *body = mem_alloc(sizeof *body); /* too large for a stack */
    if (txn_body_read(call->rq->body, body) != V2_OK)
        api_error(&out->reply, body->code, buf_as_span(&body->cause), 0);
    else if (admit(call, &body->txn, out))
        propose(&body->txn, out);
    txn_body_fini(body);
    mem_free(body);
}

void txn_render(struct buf *b, const struct proposal *done)
{
    size_t bytes = 64;
    for (unsigned i = 0; i < done->txn.n; i++)
        bytes += event_json(done->txn.results[i]).len;
    buf_reserve(b, bytes);
    buf_span(b, done->txn.succeeded ? SPAN("{\"succeeded\":true,\"results\":[")
                                    : SPAN("{\"succeeded\":false,\"results\":["));
    for (unsigned i = 0; i < done->txn.n; i++) {
        struct span json = event_json(done->txn.results[i]);
        if (i > 0)
            buf_char(b, ',');
        buf_span(b, span_make(json.ptr, json.len - 1)); /* without its newline */
    }
    buf_lit(b, "]}\n");
}
