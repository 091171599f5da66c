/* state_growth: how much memory a command would add, for a leader that is short of it. */
#include "cluster/state/state_machine.h"

#include "base/num.h"
#include "base/proto/queue_names.h"
#include "data/codec/txn.h"
#include "data/store/footprint.h"

static int64_t list_growth(struct store *store, const struct txn_list *list)
{
    int64_t bytes = 0;
    for (unsigned i = 0; i < list->n; i++) {
        const struct txn_op *op = &list->op[i];
        bytes +=
            op->after_delete ? footprint_of_new_node(&op->op, 1) : footprint_of_op(store, &op->op);
    }
    return bytes;
}

/* Commands that are not applied yet may still change which list is chosen. */
static int64_t txn_growth(struct store *store, const struct command *c)
{
    struct txn t;
    bool good = txn_unpack(c->kind, c->txn, &t);
    CP_ASSERT(good); /* the decoder has read it */
    int64_t then = list_growth(store, &t.then), otherwise = list_growth(store, &t.otherwise);
    txn_fini(&t);
    return then > otherwise ? then : otherwise;
}

static int64_t lease_growth(struct store *store, const struct lease_op *op)
{
    const struct store_op create = {
        .verb = OP_PUT, .exist = OP_EXIST_NO, .path = op->key, .value = op->value};
    int64_t bytes = op->verb == LEASE_CREATE ? footprint_of_op(store, &create) : 0;
    return bytes > 0 ? bytes + (int64_t)(sizeof(struct lease) + op->key.len) : 0;
}

uint64_t state_machine_growth(struct state_machine *s, const struct command *c)
{
    int64_t bytes = 0;
    if (c->kind == COMMAND_STORE)
        bytes = footprint_of_op(s->store, &c->op);
    else if (c->kind == COMMAND_TXN || c->kind == COMMAND_LARGE_TXN)
        bytes = txn_growth(s->store, c);
    else if (c->kind == COMMAND_LEASE)
        bytes = lease_growth(s->store, &c->lease);
    else if (c->kind == COMMAND_TRIAL && c->trial.verb == TRIAL_START)
        return trial_record_bytes(c->trial.part);
    else if (c->kind == COMMAND_TRIAL)
        return c->trial.part[TRIAL_MACHINES].len;
    else if (c->kind == COMMAND_ACCOUNT)
        return footprint_of_account_op(s->store, &c->account);
    return bytes > 0 ? (uint64_t)bytes : 0;
}

/* A job that moves is deleted, and written under another name. */
bool state_machine_works_on_jobs(const struct command *c)
{
    if (c->kind != COMMAND_TXN && c->kind != COMMAND_LARGE_TXN)
        return false;
    SCOPED(txn) t = {0};
    bool good = txn_unpack(c->kind, c->txn, &t);
    CP_ASSERT(good); /* the decoder has read it */
    int added_jobs = 0;
    for (unsigned i = 0; i < t.then.n; i++) {
        const struct store_op *op = &t.then.op[i].op;
        enum queue_kind kind = queue_kind_of(op->path);
        if (kind == QUEUE_JOB)
            added_jobs += op->verb == OP_DELETE ? -1 : 1;
        else if (kind >= QUEUE_HIDDEN_KEYS)
            return false;
    }
    return added_jobs <= 0 && t.otherwise.n == 0;
}

static uint64_t list_history_growth(const struct store *store, const struct txn_list *list)
{
    uint64_t bytes = 0;
    for (unsigned i = 0; i < list->n; i++)
        bytes += footprint_of_change(store, &list->op[i].op);
    return bytes;
}

uint64_t state_machine_history_growth(const struct state_machine *s, const struct command *c)
{
    if (past_rules(s->store) == NULL)
        return 0;
    if (c->kind == COMMAND_STORE)
        return footprint_of_change(s->store, &c->op);
    if (c->kind == COMMAND_LEASE && c->lease.verb == LEASE_CREATE) {
        const struct store_op put = {.verb = OP_PUT, .path = c->lease.key, .value = c->lease.value};
        return footprint_of_change(s->store, &put);
    }
    if (c->kind != COMMAND_TXN && c->kind != COMMAND_LARGE_TXN)
        return 0;
    struct txn t;
    bool good = txn_unpack(c->kind, c->txn, &t);
    CP_ASSERT(good); /* the decoder has read it */
    uint64_t bytes = num_max(list_history_growth(s->store, &t.then),
                             list_history_growth(s->store, &t.otherwise));
    txn_fini(&t);
    return bytes;
}
