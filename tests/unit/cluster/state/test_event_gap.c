/* Where the events of a snapshot begin. A replica keeps only its newest event. */
#include "replica.h"
#include "subscriber.h"
#include "test.h"

static uint64_t heard;
static bool has_ended;

static void hear(struct subscription *s, struct event *event)
{
    (void)s;
    ck_assert_uint_eq(heard, 0);
    heard = event->index;
}

static void on_wake(struct subscription *s)
{
    subscriber_read_news(s, hear);
}

static void on_ended(struct subscription *s)
{
    (void)s;
    has_ended = true;
}

/* Returns the index of the last write. */
static uint64_t write_and_dump(struct replica *r, unsigned writes, struct buf *snapshot)
{
    const struct command put = {.kind = COMMAND_STORE, .op = {.verb = OP_PUT, .path = SPAN("/k")}};
    for (unsigned i = 0; i < writes; i++)
        ck_assert_int_eq(replica_apply(r, &put), V2_OK);
    replica_dump(r, snapshot);
    return store_index(r->state.store);
}

static const struct {
    unsigned missed;  /* writes that the follower has not seen */
    unsigned skipped; /* of those, the first ones that its watcher does not want */
    bool ends;
} installs[] = {{1, 0, false}, {2, 0, true}, {2, 1, false}, {3, 1, true}};

TEST(a_snapshot_ends_a_watch_only_if_it_lacks_an_event, .times = CP_COUNT(installs))
{
    struct replica *leader = replica_new();
    struct buf snapshot = {0};
    uint64_t known = write_and_dump(leader, 2, &snapshot);
    struct replica *follower = replica_start(buf_as_span(&snapshot));
    struct hub *hub = follower->state.hub;
    struct watcher watcher = {.path = SPAN("/k")};
    struct subscription watch = {.watchers = &watcher,
                                 .n_watchers = 1,
                                 .stream = true,
                                 .after = known + installs[_i].skipped,
                                 .wake = on_wake};
    ck_assert_uint_eq(hub_oldest(hub), known);
    hub_subscribe(hub, &watch);
    heard = 0;
    has_ended = false;

    uint64_t last = write_and_dump(leader, installs[_i].missed, &snapshot);
    follower->watch_ended = on_ended;
    replica_install(follower, buf_as_span(&snapshot));
    hub_wake(hub);
    ck_assert(has_ended == installs[_i].ends);
    ck_assert_uint_eq(heard, has_ended ? 0 : last);
    ck_assert_uint_eq(hub_oldest(hub), last);

    subscription_release(&watch);
    replica_free(follower);
    replica_free(leader);
    buf_fini(&snapshot);
}
