#include "sample_member.h"

#include "data/codec/txn.h"
#include "data/store/edit.h"
#include "data/store/history/past_keep.h"
#include "data/store/history/rollback.h"
#include "data/store/node.h"
#include "data/store/txn_digest.h"
#include "past_checks.h"
#include "replica.h"

#define START_NS     INT64_C(1800000000000000000)
#define RECENT_BYTES 65536
#define RULE_BYTES   1000 /* so that a write of moderate size leaves a hole */

static void prepare(struct replica *r, struct command c)
{
    c.stamp_ns = START_NS;
    CP_ASSERT(replica_apply(r, &c) == V2_OK);
}

static void put(struct replica *r, const char *path, uint32_t flags)
{
    prepare(r, (struct command){.kind = COMMAND_STORE,
                                .op = {OP_PUT, .flags = flags, .ttl_s = 100, .path = span_of(path),
                                       .value = SPAN("1")}});
}

/* Like an upgraded member, it has keys from both levels. */
static struct replica *new_member(bool has_facts)
{
    struct replica *r = replica_new();

    r->state.members.table.level = FEATURE_LEVEL_BASE;
    past_keep_limit_recent(r->state.store, RECENT_BYTES, START_NS);
    prepare(r, (struct command){.kind = COMMAND_HISTORY,
                                .history = {PAST_KEEP, SPAN("/d"), .bytes = RULE_BYTES}});
    prepare(r, (struct command){.kind = COMMAND_LEASE,
                                .lease = {.verb = LEASE_CREATE, .ttl_s = 100, .key = SPAN("/l")}});
    put(r, "/a", 0);
    put(r, "/d/e", OP_DIR);
    if (has_facts)
        prepare(r, (struct command){.kind = COMMAND_LEVEL, .level = FEATURE_LEVEL_FACTS});

    uint32_t mode = has_facts ? op_flags_of_mode(key_mode_of_file(0700)) : 0;

    put(r, "/f", mode);
    put(r, "/d/_h/x", mode);
    put(r, "/t", OP_HAS_TTL);
    return r;
}

/* The version stays valid until the next call for R, or the next snapshot. */
static const struct version *publish(struct replica *r)
{
    state_machine_publish(&r->state);

    const struct version *v = store_pin(r->state.store, 0);

    store_unpin(r->state.store, 0); /* only this thread frees versions */
    return v;
}

/* If R offers the state of KEY at INDEX, it must be WANT. Returns whether it does. */
static bool check_state(struct replica *r, struct span key, uint64_t index, const struct buf *want)
{
    SCOPED(buf) got = {0};
    bool is_offered = past_checks_render(&got, publish(r), key, index);

    CP_ASSERT(!is_offered || span_eq(buf_as_span(&got), buf_as_span(want)));
    return is_offered;
}

static void check_written(struct replica *r, const struct store_op *op)
{
    const struct node *n = edit_node_at(version_root(publish(r)), op->path);

    if (op->verb == OP_PUT && (op->flags & OP_HAS_MODE) != 0)
        CP_ASSERT(n->mode == op_mode(op) && n->written_s != 0);
    if ((op->flags & OP_WINDOW) != 0)
        CP_ASSERT(n->written_s != 0);
}

static void apply(struct replica *r, const struct command *c)
{
    uint64_t index = store_index(r->state.store);
    bool is_txn = c->kind == COMMAND_TXN || c->kind == COMMAND_LARGE_TXN;
    struct txn t;

    if (replica_apply(r, c) != V2_OK) {
        /* A request for a lease also ends one that is due. */
        CP_ASSERT(store_index(r->state.store) == index || c->kind == COMMAND_LEASE);
    } else if (c->kind == COMMAND_STORE) {
        check_written(r, &c->op);
    } else if (is_txn && txn_unpack(c->kind, c->txn, &t)) {
        for (unsigned i = 0; i < t.then.n && !t.has_otherwise; i++)
            check_written(r, &t.then.op[i].op);
        txn_fini(&t);
    }
}

/* As the API sends it. */
static void roll_back(struct replica *r, struct span key, uint64_t index, int64_t stamp_ns)
{
    SCOPED(buf) packed = {0};
    const struct version *v = publish(r);
    struct rollback plan;

    CP_ASSERT(rollback_plan(&plan, v, key, index, SIZE_MAX, NULL));
    if (r->state.members.table.level >= FEATURE_LEVEL_FACTS) {
        struct txn_condition *condition = &plan.txn.condition[0];

        plan.txn.is_rollback = true;
        condition->asks |= TXN_DIGEST | TXN_PERMANENT;
        condition->digest = txn_digest(version_root(v), &plan.txn, condition);
        condition->tree++; /* so that the digest decides */
    }

    struct command c = {.kind = txn_pack(&packed, &plan.txn), .stamp_ns = stamp_ns};

    c.txn = buf_as_span(&packed);
    rollback_fini(&plan);
    CP_ASSERT(replica_apply(r, &c) == V2_OK);
}

/* Stops R cleanly, and returns the member that starts from its files. */
static struct replica *restart(struct replica *r)
{
    SCOPED(buf) snapshot = {0}, recent = {0}, again = {0};
    int64_t now_ns = cluster_time_now(&r->time);

    replica_dump(r, &snapshot);
    replica_save_recent(r, &recent);
    if (r->state.members.table.level < FEATURE_LEVEL_FACTS) {
        /* No text of a user looks like these, because its quotes are escaped. */
        static const char *const new_fields[] = {",\"w\":", ",\"p\":", "{\"hole", ",\"kind\":"};

        for (size_t i = 0; i < CP_COUNT(new_fields); i++)
            CP_ASSERT(!span_contains(buf_as_span(&snapshot), span_of(new_fields[i])));
    }
    replica_free(r);
    r = replica_start(buf_as_span(&snapshot));
    cluster_time_saw(&r->time, now_ns);
    CP_ASSERT(recent.len == 0 || replica_load_recent(r, buf_as_span(&recent)));
    replica_dump(r, &again);
    CP_ASSERT(span_eq(buf_as_span(&again), buf_as_span(&snapshot)));
    replica_save_recent(r, &again);
    CP_ASSERT(span_eq(buf_as_span(&again), buf_as_span(&recent)));
    past_keep_limit_recent(r->state.store, RECENT_BYTES, START_NS);
    return r;
}

void sample_member_try(struct command c)
{
    SCOPED(buf) before = {0};
    struct replica *r = new_member(c.format >= FEATURE_LEVEL_FACTS);
    struct span key = c.request % 2 == 0 ? SPAN("/") : SPAN("/d");
    uint64_t index = store_index(r->state.store);

    CP_ASSERT(past_checks_render(&before, publish(r), key, index));
    c.stamp_ns = START_NS + (uint16_t)c.stamp_ns * INT64_C(100000000); /* within two hours */
    apply(r, &c);
    apply(r, &c);

    /* The history does not keep a heartbeat, so the earlier state shows its ttl and index. */
    if (c.kind == COMMAND_STORE && (c.op.flags & OP_REFRESH) != 0) {
        buf_clear(&before);
        (void)past_checks_render(&before, publish(r), key, index);
    }

    bool is_offered = check_state(r, key, index, &before);

    r = restart(r);
    if (store_index(r->state.store) > index) {
        CP_ASSERT(check_state(r, key, index, &before) == is_offered);
        if (is_offered)
            roll_back(r, key, index, c.stamp_ns);
    }
    past_checks_read(publish(r), key);
    replica_free(r);
}
