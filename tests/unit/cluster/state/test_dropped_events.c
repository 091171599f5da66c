/* Which events a member drops when it has no memory left, and what its watchers get instead. */
#include "base/mem.h"
#include "base/memory/memory_budget.h"
#include "cluster/state/proposal.h"
#include "data/codec/txn.h"
#include "replica.h"
#include "test.h"

static void ignore_wake(struct subscription *s)
{
    (void)s;
}

/* CLIENT is NULL if the write came through another member. */
static void apply(struct replica *r, const struct command *c, struct proposal *client)
{
    struct log_entry entry = {.term = 1, .type = ENTRY_COMMAND, .payload = command_encode(c)};
    state_machine_apply(&r->state, r->state.index + 1, &entry, c, client);
    blob_unref(entry.payload);
}

/* The test's own process is larger than the first limit, and far below the second. */
#define NO_ROOM   MIB
#define MUCH_ROOM (MIB * MIB)

static const struct {
    uint64_t limit_bytes;
    size_t value_bytes;
    char character;
    bool has_client, is_dropped;
} writes[] = {
    {NO_ROOM, 3 * MIB, 'v', .is_dropped = true},
    {NO_ROOM, MIB, '\1', .is_dropped = true},
    {NO_ROOM, MIB, 'v', .is_dropped = false},
    {NO_ROOM, 3 * MIB, 'v', .has_client = true, .is_dropped = false},
    {MUCH_ROOM, 3 * MIB, 'v', .is_dropped = false},
};

TEST(a_dropped_event_leaves_a_gap_for_its_watcher, .times = CP_COUNT(writes))
{
    struct memory_budget budget;
    memory_budget_init(&budget, writes[_i].limit_bytes);
    struct replica *r = replica_new();
    r->state.memory = &budget;
    struct watcher watcher = {.path = SPAN("/k")};
    struct subscription watch = {
        .watchers = &watcher, .n_watchers = 1, .stream = true, .wake = ignore_wake};
    hub_subscribe(r->state.hub, &watch);

    size_t bytes = writes[_i].value_bytes;
    char *value = memset(mem_alloc(bytes), writes[_i].character, bytes);
    const struct command put = {
        .kind = COMMAND_STORE,
        .op = {.verb = OP_PUT, .path = SPAN("/k"), .value = span_make(value, bytes)}};
    if (writes[_i].has_client)
        ck_assert_int_eq(replica_apply(r, &put), V2_OK);
    else
        apply(r, &put, NULL);
    state_machine_publish(&r->state);
    hub_wake(r->state.hub);

    /* A build with a sanitizer has no ceiling, and must keep every event. */
    bool is_dropped = writes[_i].is_dropped && memory_ceiling(&budget) != UINT64_MAX;
    struct store_stats store;
    store_stats(r->state.store, &store);
    ck_assert_uint_gt(store.data_bytes, bytes);
    ck_assert(is_dropped == (hub_oldest(r->state.hub) > store_index(r->state.store)));
    (void)subscription_take_news(&watch);
    ck_assert(subscription_has_unread(&watch));
    struct event *event = subscription_read(&watch);
    ck_assert(is_dropped ? event == NULL : event != NULL && event->json_len > bytes);

    event_unref(event);
    subscription_release(&watch);
    replica_free(r);
    mem_free(value);
}

/* ---- responses ---- */

static char large_bytes[MIB / 2]; /* six times as much in JSON */
static const struct span large = {large_bytes, sizeof(large_bytes)};
static struct memory_budget no_room;
static struct replica *full;

/* A member without memory for events, which has large values in /0, /1 and /2. */
static void fill(void)
{
    memset(large_bytes, '\1', sizeof(large_bytes));
    memory_budget_init(&no_room, NO_ROOM);
    full = replica_new();
    full->state.memory = &no_room;
    full->state.lease_events_bytes_max = 0;
    for (char key[] = "/0"; key[1] <= '2'; key[1]++) {
        struct store_op put = {.verb = OP_PUT, .path = span_of(key), .value = large};
        apply(full, &(struct command){.kind = COMMAND_STORE, .op = put}, NULL);
    }
}

static void release(void)
{
    replica_free(full);
}

/* Checks that RESPONSE has so many large VALUES, old and new, and releases it. */
static void take_response(struct event *response, enum v2_action action, unsigned values)
{
    ck_assert_ptr_nonnull(response);
    ck_assert_int_eq(response->action, action);
    ck_assert_uint_eq(response->json_len / (6 * large.len), values);
    event_unref(response);
}

static struct proposal ask(struct command c)
{
    struct proposal client = {.code = V2_OK};
    apply(full, &c, &client);
    ck_assert_int_eq(client.code, V2_OK);
    return client;
}

static const struct {
    const char *key;
    struct store_op op;
    enum v2_action action;
    unsigned values;
} kinds[] = {
    {"/0", {.verb = OP_PUT}, V2_SET, 2},
    {"/new", {.verb = OP_PUT, .exist = OP_EXIST_NO}, V2_CREATE, 1},
    {"/0", {.verb = OP_PUT, .exist = OP_EXIST_YES}, V2_UPDATE, 2},
    {"/0", {.verb = OP_PUT, .flags = OP_HAS_PREV_VALUE}, V2_COMPARE_AND_SWAP, 2},
    {"/0", {.verb = OP_PUT, .flags = OP_REFRESH | OP_HAS_TTL, .ttl_s = 9}, V2_SET, 2},
    {"/queue", {.verb = OP_POST}, V2_CREATE, 1},
    {"/0", {.verb = OP_DELETE}, V2_DELETE, 1},
    {"/0", {.verb = OP_DELETE, .flags = OP_HAS_PREV_VALUE}, V2_COMPARE_AND_DELETE, 1},
};

TEST(a_write_keeps_its_response, .times = CP_COUNT(kinds), .setup = fill, .teardown = release)
{
    struct command c = {.kind = COMMAND_STORE, .op = kinds[_i].op};
    c.op.path = span_of(kinds[_i].key);
    c.op.value = c.op.verb == OP_DELETE || (c.op.flags & OP_REFRESH) ? SPAN("") : large;
    c.op.prev_value = c.op.flags & OP_HAS_PREV_VALUE ? large : SPAN("");
    take_response(ask(c).event, kinds[_i].action, kinds[_i].values);
}

TEST(a_transaction_keeps_its_results, .times = 3, .setup = fill, .teardown = release)
{
    const struct store_op ops[] = {{.verb = OP_PUT, .path = SPAN("/0"), .value = large},
                                   {.verb = OP_DELETE, .path = SPAN("/1")},
                                   {.verb = OP_GET, .path = SPAN("/2")}};
    const enum v2_action actions[] = {V2_SET, V2_DELETE, V2_GET};
    struct txn t = {0};
    struct buf packed = {0};
    for (int i = 0; i < 3; i++)
        txn_list_add(&t.then)->op = ops[(_i + i) % 3];
    enum command_kind kind = txn_pack(&packed, &t);

    struct proposal client = ask((struct command){.kind = kind, .txn = buf_as_span(&packed)});
    ck_assert_uint_eq(client.txn.n, 3);
    for (int i = 0; i < 3; i++) {
        enum v2_action action = actions[(_i + i) % 3];
        take_response(client.txn.results[i], action, action == V2_SET ? 2 : 1);
    }
    mem_free(client.txn.results);
    buf_fini(&packed);
    txn_fini(&t);
}

TEST(a_lease_keeps_its_responses, .setup = fill, .teardown = release)
{
    struct command c = {
        .kind = COMMAND_LEASE,
        .lease = {.verb = LEASE_CREATE, .key = SPAN("/lease"), .ttl_s = 9, .value = large}};
    take_response(ask(c).event, V2_CREATE, 1);
    c.lease = (struct lease_op){
        .verb = LEASE_RENEW, .key = c.lease.key, .created = store_index(full->state.store)};
    take_response(ask(c).event, V2_RENEW, 1);
    c.lease.verb = LEASE_END;
    take_response(ask(c).event, V2_DELETE, 1);
}
