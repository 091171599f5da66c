#include "api/common/write.h"

#include "api/common/reply.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/num.h"
#include "data/codec/write_cost.h"
#include "data/store/read.h"

/* A refresh for so long is a sign of life, as from pull. No expiry makes it urgent. */
#define HEARTBEAT_TTL_S (UINT64_C(365) * 86400)
/* No transaction that the store accepts needs more, so counting can stop here. */
#define NEED_BYTES_MAX (8 * ((uint64_t)LIMIT_TXN_ANSWER_BYTES + 2 * (uint64_t)LIMIT_FORM_BYTES))
/* Clients match its beginning: see REPLY_TOO_MANY and REPLY_NO_FREE_MEMORY. */
#define NO_ROOM_NOW                                                                                \
    "etcdserver: too many requests for the free memory of a member: retry, write less at a "       \
    "time, or raise --max-memory"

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

static const struct node *root_of(const struct api_call *call)
{
    return version_root(view_version(call->view));
}

static uint64_t list_need_bytes(const struct node *root, const struct txn_list *l)
{
    uint64_t bytes = 0;
    for (unsigned i = 0; i < l->n && bytes <= NEED_BYTES_MAX; i++)
        bytes += write_cost_bytes(root, &l->op[i].op);
    return bytes;
}

static uint64_t txn_need_bytes(const struct node *root, const struct txn *t)
{
    uint64_t bytes = num_max(list_need_bytes(root, &t->then), list_need_bytes(root, &t->otherwise));
    uint64_t read_bytes = 0;
    for (unsigned i = 0; i < t->n_conditions && read_bytes <= NEED_BYTES_MAX; i++) {
        if ((t->condition[i].asks & TXN_VALUE) == 0)
            continue;
        /* A comparison that fails shows the value. */
        struct store_op get = {.verb = OP_GET, .path = t->condition[i].key};
        uint64_t error_bytes = write_cost_bytes(root, &get);
        read_bytes += error_bytes;
        bytes = num_max(bytes, error_bytes);
    }
    return bytes;
}

static void refuse_too_large(struct memory_budget *budget, uint64_t bytes, uint64_t most_bytes,
                             struct api_reply *out)
{
    atomic_fetch_add(&budget->refused_writes, 1);
    log_seldom(LOG_WARN, "memory.write_too_large", LOG_U("needs_bytes", bytes),
               LOG_U("limit_bytes", most_bytes), LOG_S("effect", "the write is refused"),
               LOG_S("do", "write less at a time, or raise --max-memory of the smallest member"));
    struct buf cause = {0};
    buf_printf(&cause,
               "this write needs %.1f MiB of memory for its new and old values, and the smallest "
               "member allows %.1f MiB: write less at a time, or raise its --max-memory",
               (double)bytes / MIB, (double)most_bytes / MIB);
    api_error(out, V2_NO_MEMORY, buf_as_span(&cause), 0);
    buf_fini(&cause);
}

/* Deleting one key never gets HTTP 507, because that is how a full member gets room again. But it
 * may have to wait for free memory. */
static bool deletes_one_key(const struct command *c)
{
    return (c->kind == COMMAND_STORE && c->op.verb == OP_DELETE) ||
           (c->kind == COMMAND_LEASE && c->lease.verb == LEASE_END);
}

/* Memory is often short only because of the previous write, and many clients do not retry. So a
 * request that has not waited yet is handled again after a pause, unless its body would crowd out
 * other requests meanwhile. A second pause would exceed the time limit of etcdctl. */
static void pause_or_refuse(const struct api_call *call, struct api_result *out)
{
    size_t body_bytes_max = memory_share(call->api->memory, SHARE_BODIES) / 4 * 3;
    if (call->rq->body.len > body_bytes_max || !api_waits(call, false, UINT64_MAX, out)) {
        api_try_later(&out->reply, NO_ROOM_NOW);
        return;
    }
    out->read->is_pause = out->read->has_timeout = true;
    out->read->timeout_s = MEMORY_REPORTED_S;
}

/* What a write needs beyond the body of its request. */
struct need {
    uint64_t bytes;
    uint64_t freed_bytes; /* resident now, and freed before it is applied */
};

/* Returns false, with a refusal or a pause, if there is no room for the write. */
static bool reserve(const struct api_call *call, struct memory_hold *memory, struct need need,
                    size_t most_bytes, struct api_result *out)
{
    /* The server counts what is too small for a hold among the bodies. */
    out->reserved_bytes = num_min(need.bytes, MEMORY_HOLD_SMALL);
    if (need.bytes <= MEMORY_HOLD_SMALL)
        return true;
    uint64_t more_bytes = num_excess(need.bytes, need.freed_bytes);
    /* The largest writes exclude each other, but leave a part of the share to smaller ones. */
    size_t held_bytes = num_min(need.bytes, memory_share(memory->budget, SHARE_HELD) / 4 * 3);
    if (need.bytes > most_bytes)
        refuse_too_large(memory->budget, need.bytes, most_bytes, &out->reply);
    else if (!memory_hold(memory, held_bytes) || !memory_admit_write(memory->budget, more_bytes))
        pause_or_refuse(call, out);
    else
        return true;
    memory_release(memory);
    return false;
}

/* Takes MEMORY. */
static struct api_write *propose(const struct api_call *call, struct command *c,
                                 struct memory_hold memory, api_write_replier *reply,
                                 struct api_result *out)
{
    /* A user needs the feature level of history, which the first rule has brought. */
    if (call->view->caller.kind == CALLER_USER && changes_keys(c->kind) &&
        version_past(view_version(call->view)) != NULL)
        c->user = call->view->caller.user;
    struct blob *command = command_encode(c);
    if (!is_readable(command)) {
        blob_unref(command);
        memory_release(&memory);
        api_message(&out->reply, 500, SPAN("Internal Server Error"));
        return NULL;
    }
    struct api_write *write = mem_zalloc(sizeof *write);
    write->proposal.command = command;
    write->reply = reply;
    write->memory = memory;
    out->proposal = &write->proposal;
    out->outcome = API_PROPOSE;
    write->proposal.is_heartbeat = c->kind == COMMAND_STORE && (c->op.flags & OP_REFRESH) != 0 &&
                                   c->op.ttl_s >= HEARTBEAT_TTL_S;
    return write;
}

struct api_write *api_propose(const struct api_call *call, struct command *c,
                              api_write_replier *reply, struct api_result *out)
{
    struct memory_hold memory = {.budget = call->api->memory, .kind = HOLD_WRITE};
    size_t most_bytes = memory_write_most(memory.budget);
    struct need need = {0};
    if (c->kind == COMMAND_STORE && !write_cost_is_small(root_of(call), &c->op, most_bytes))
        need.bytes = write_cost_bytes(root_of(call), &c->op);
    else if (c->kind == COMMAND_LEASE)
        need.bytes = write_cost_bytes(
            root_of(call),
            &(struct store_op){.verb = OP_PUT, .path = c->lease.key, .value = c->lease.value});
    if (need.bytes > 0 &&
        !reserve(call, &memory, need, deletes_one_key(c) ? SIZE_MAX : most_bytes, out))
        return NULL;
    return propose(call, c, memory, reply, out);
}

struct api_write *api_propose_txn(const struct api_call *call, const struct txn *txn,
                                  api_write_replier *reply, struct api_result *out)
{
    struct memory_hold memory = {.budget = call->api->memory, .kind = HOLD_WRITE};
    struct need need = {.bytes = txn_need_bytes(root_of(call), txn),
                        .freed_bytes = call->rq->body.len}; /* it has been decoded */
    if (!reserve(call, &memory, need, memory_write_most(memory.budget), out))
        return NULL;
    struct buf packed = {0};
    struct command c = {.kind = txn_pack(&packed, txn)};
    c.txn = buf_as_span(&packed);
    struct api_write *write = propose(call, &c, memory, reply, out);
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
