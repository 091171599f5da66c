/* Which events a member drops when it has no memory left, and what its watchers get instead. */
#include "base/mem.h"
#include "base/memory_budget.h"
#include "replica.h"
#include "test.h"

static void ignore_wake(struct subscription *s)
{
    (void)s;
}

static void apply_without_client(struct replica *r, const struct command *c)
{
    struct log_entry entry = {.term = 1, .type = ENTRY_COMMAND, .payload = command_encode(c)};
    state_machine_apply(&r->state, r->state.index + 1, &entry, c, NULL);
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
        apply_without_client(r, &put);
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
