#include "api/common/write.h"

#include "api/common/reply.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/num.h"
#include "data/store/read.h"

/* A refresh for so long is a sign of life, as from pull. No expiry makes it urgent. */
#define HEARTBEAT_TTL_S (UINT64_C(365) * 86400)

/* What no member can read would end them all, at each start again: it must not reach the log. */
static bool is_readable(const struct blob *command)
{
    struct command c;
    struct err e;
    if (command_decode(blob_span(command), &c, &e) == 0)
        return true;
    log_error("request.unreadable", LOG_U("kind", command_kind(command)), LOG_S("error", e.text),
              LOG_S("effect", "answered with 500, nothing was written"),
              LOG_S("do", "report it as a defect of copse"));
    return false;
}

static bool changes_keys(enum command_kind kind)
{
    return kind == COMMAND_STORE || kind == COMMAND_TXN || kind == COMMAND_LARGE_TXN ||
           kind == COMMAND_LEASE;
}

/* A response can repeat a value that stays: after a `get`, a refresh, or a comparison that fails.
 */
static size_t echo_bytes(const struct api_call *call, struct span key)
{
    const struct node *node;
    struct node_view view;
    size_t missing;
    if (read_find(view_version(call->view), key, &node, &missing) != V2_OK)
        return 0;
    node_view(node, &view);
    return view.dir ? 0 : view.value.len;
}

static size_t list_echo_bytes(const struct api_call *call, const struct txn_list *l)
{
    size_t bytes = 0;
    for (unsigned i = 0; i < l->n; i++)
        if (l->op[i].op.verb == OP_GET)
            bytes += echo_bytes(call, l->op[i].op.path);
    return num_min(bytes, LIMIT_TXN_ANSWER_BYTES);
}

static size_t txn_echo_bytes(const struct api_call *call, const struct txn *t)
{
    size_t bytes = num_max(list_echo_bytes(call, &t->then), list_echo_bytes(call, &t->otherwise));
    for (unsigned i = 0; i < t->n_conditions; i++)
        if ((t->condition[i].asks & TXN_VALUE) != 0)
            bytes = num_max(bytes, echo_bytes(call, t->condition[i].key));
    return bytes;
}

/* Counts what the write needs beyond the body of its request: two more copies of the values that it
 * repeats, and OTHER_BYTES. Drops it if there is no room. */
static struct api_write *hold(const struct api_call *call, struct api_write *write,
                              size_t repeated_bytes, size_t other_bytes, struct api_result *out)
{
    size_t bytes = 2 * repeated_bytes + other_bytes;
    out->echo_bytes = repeated_bytes;
    bool for_good = bytes > memory_hold_most(call->api->memory);
    write->memory.budget = call->api->memory;
    if (!for_good && memory_hold(&write->memory, bytes))
        return write;
    blob_unref(write->proposal.command);
    mem_free(write);
    out->proposal = NULL;
    out->outcome = API_REPLY;
    api_no_room(&out->reply, for_good);
    return NULL;
}

struct api_write *api_propose(const struct api_call *call, struct command *c,
                              api_write_replier *reply, struct api_result *out)
{
    /* A user needs the feature level of history, which the first rule has brought. */
    if (call->view->caller.kind == CALLER_USER && changes_keys(c->kind) &&
        version_past(view_version(call->view)) != NULL)
        c->user = call->view->caller.user;
    struct blob *command = command_encode(c);
    if (!is_readable(command)) {
        blob_unref(command);
        api_message(&out->reply, 500, SPAN("Internal Server Error"));
        return NULL;
    }
    struct api_write *write = mem_zalloc(sizeof *write);
    write->proposal.command = command;
    write->reply = reply;
    out->proposal = &write->proposal;
    out->outcome = API_PROPOSE;
    if (c->kind == COMMAND_STORE && (c->op.flags & (OP_HAS_PREV_VALUE | OP_REFRESH)) != 0) {
        write->proposal.is_heartbeat =
            (c->op.flags & OP_REFRESH) != 0 && c->op.ttl_s >= HEARTBEAT_TTL_S;
        return hold(call, write, echo_bytes(call, c->op.path), 0, out);
    }
    if (c->kind == COMMAND_LEASE && c->lease.verb == LEASE_RENEW)
        return hold(call, write, echo_bytes(call, c->lease.key), 0, out);
    return write;
}

struct api_write *api_propose_txn(const struct api_call *call, const struct txn *txn,
                                  api_write_replier *reply, struct api_result *out)
{
    struct buf packed = {0};
    struct command c = {.kind = txn_pack(&packed, txn)};
    c.txn = buf_as_span(&packed);
    size_t extra_bytes = num_excess(packed.len, call->rq->body.len);
    struct api_write *write = api_propose(call, &c, reply, out);
    buf_fini(&packed);
    return write != NULL ? hold(call, write, txn_echo_bytes(call, txn), extra_bytes, out) : NULL;
}

bool api_write_begin_reply(struct api_write *write, struct api_reply *out)
{
    struct proposal *p = &write->proposal;
    if (p->code != V2_OK) {
        /* A refusal by consensus says nothing about the tree. */
        bool of_tree = p->code != V2_RAFT_INTERNAL && p->code != V2_LEADER_ELECT;
        api_error(out, p->code, buf_as_span(&p->cause), of_tree ? p->etcd_index : 0);
        return false;
    }
    api_success(out, p->etcd_index, p->raft_index, p->raft_term);
    out->results = p->txn.results;
    out->n_results = p->txn.n;
    p->txn.results = NULL;
    p->txn.n = 0;
    return true;
}

void api_write_reply(struct proposal **p, struct api_reply *out)
{
    struct proposal *done = *p;
    struct api_write *write = CP_CONTAINER_OF(done, struct api_write, proposal);
    *p = NULL;
    *out = (struct api_reply){0};
    write->reply(write, out);
    if (done->code == V2_OK) /* from here on, nothing may replace the reply by a refusal */
        out->changed = true;
    for (unsigned i = 0; i < done->txn.n; i++)
        event_unref(done->txn.results[i]);
    mem_free(done->txn.results);
    event_unref(done->event);
    blob_unref(done->command);
    blob_unref(done->member.info);
    buf_fini(&done->cause);
    buf_fini(&write->text);
    memory_release(&write->memory);
    mem_free(write);
}
