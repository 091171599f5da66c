#include "api/common/write.h"

#include "api/common/reply.h"
#include "base/log.h"
#include "base/mem.h"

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
    return write;
}

struct api_write *api_propose_txn(const struct api_call *call, const struct txn *txn,
                                  api_write_replier *reply, struct api_result *out)
{
    struct buf packed = {0};
    struct command c = {.kind = txn_pack(&packed, txn)};
    c.txn = buf_as_span(&packed);
    struct api_write *write = api_propose(call, &c, reply, out);
    buf_fini(&packed);
    return write;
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
    for (unsigned i = 0; i < done->txn.n; i++)
        event_unref(done->txn.results[i]);
    mem_free(done->txn.results);
    event_unref(done->event);
    blob_unref(done->command);
    blob_unref(done->member.info);
    buf_fini(&done->cause);
    buf_fini(&write->text);
    mem_free(write);
}
