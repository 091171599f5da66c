/* Trials as entries of the log: their clock, their limit, and what a snapshot holds of them. */
#include "data/codec/trial.h"
#include "replica.h"
#include "test.h"

#include <stdio.h>

#define S      INT64_C(1000000000)
#define REPORT "/status/lb1"

static struct replica *member;
static struct buf conditions, operations;

static void set_up(void)
{
    member = replica_new();
}

static void tear_down(void)
{
    replica_free(member);
    buf_fini(&conditions);
    buf_fini(&operations);
}

TEST_DEFAULTS(.setup = set_up, .teardown = tear_down);

/* Sets a key that is missing. Valid until the next call. */
static struct command start_of(const char *key)
{
    struct txn t = {.n_conditions = 1, .condition = {{.key = span_of(key), .asks = TXN_TREE}}};

    txn_list_add(&t.then)->op = (struct store_op){.verb = OP_PUT, .path = span_of(key)};
    buf_clear(&conditions);
    buf_clear(&operations);
    trial_pack_conditions(&conditions, &t);
    trial_pack_operations(&operations, &t);
    txn_fini(&t);
    return (struct command){.kind = COMMAND_TRIAL,
                            .trial = {.verb = TRIAL_START,
                                      .part = {[TRIAL_KEY] = span_of(key),
                                               [TRIAL_CONDITIONS] = buf_as_span(&conditions),
                                               [TRIAL_OPERATIONS] = buf_as_span(&operations)}}};
}

static enum v2_code apply_at(int64_t at_s, struct command c)
{
    c.stamp_ns = at_s * S;
    return replica_apply(member, &c);
}

static uint64_t start(void)
{
    ck_assert_int_eq(apply_at(0, start_of("/web")), V2_OK);
    return store_index(member->state.store);
}

static unsigned trials_after(int64_t at_s)
{
    apply_at(at_s, (struct command){.kind = COMMAND_EXPIRE, .expire_max = 1});
    return store_trials(member->state.store)->n;
}

TEST(it_ends_without_a_renewal)
{
    const struct command renew = {.kind = COMMAND_TRIAL,
                                  .trial = {.verb = TRIAL_RENEW, .id = start()}};

    ck_assert_int_eq(state_machine_next_expiry(&member->state), LIMIT_TRIAL_TTL_S * S);
    ck_assert_int_eq(apply_at(5, renew), V2_OK);
    ck_assert_uint_eq(trials_after(5 + LIMIT_TRIAL_TTL_S - 1), 1);
    ck_assert_uint_eq(trials_after(5 + LIMIT_TRIAL_TTL_S), 0);
    ck_assert_int_eq(apply_at(20, renew), V2_NO_TRIAL);
    ck_assert_uint_eq(store_trials(member->state.store)->bytes, 0);
}

TEST(their_number_is_limited)
{
    for (int i = 0; i <= LIMIT_TRIALS; i++) {
        char key[16];

        snprintf(key, sizeof(key), "/%d", i);
        ck_assert_int_eq(apply_at(0, start_of(key)), i < LIMIT_TRIALS ? V2_OK : V2_TOO_MANY_KEYS);
    }
}

static unsigned notices;

static void count_notice(struct subscription *s)
{
    ck_assert_uint_eq(subscription_take_news(s), NEWS_TRIAL);
    notices++;
}

/* A choice costs no index, so the second snapshot has the same tree as the first. */
TEST(a_snapshot_tells_the_chosen)
{
    struct replica *follower = replica_new();
    struct watcher watcher = {.path = SPAN(REPORT), .for_trials = true};
    struct subscription watch = {
        .watchers = &watcher, .n_watchers = 1, .stream = true, .wake = count_notice};
    struct buf snapshot = {0}, again = {0}, machines = {0};
    struct command choose = {.kind = COMMAND_TRIAL, .trial = {.verb = TRIAL_CHOOSE, .id = start()}};

    replica_dump(member, &snapshot);
    replica_install(follower, buf_as_span(&snapshot));
    ck_assert_uint_eq(store_trials(follower->state.store)->n, 1);
    hub_subscribe(follower->state.hub, &watch);

    texts_pack(&machines, SPAN(REPORT));
    choose.trial.part[TRIAL_CONDITIONS] = buf_as_span(&conditions);
    choose.trial.part[TRIAL_MACHINES] = buf_as_span(&machines);
    ck_assert_int_eq(apply_at(1, choose), V2_OK);
    buf_clear(&snapshot);
    replica_dump(member, &snapshot);
    replica_install(follower, buf_as_span(&snapshot));
    hub_wake(follower->state.hub);
    ck_assert_uint_eq(notices, 1);
    subscription_release(&watch);
    replica_dump(follower, &again);
    ck_assert_str_eq(strstr(buf_cstr(&again), "{\"trial\""),
                     strstr(buf_cstr(&snapshot), "{\"trial\""));

    replica_free(follower);
    buf_fini(&snapshot);
    buf_fini(&again);
    buf_fini(&machines);
}

/* With any one bit changed, a start is refused by the decoder, or can be applied and saved. */
TEST(no_entry_does_harm)
{
    const struct command good = start_of("/web");
    struct blob *bytes = command_encode(&good);

    for (size_t bit = 8 * COMMAND_HEAD_BYTES; bit < 8 * bytes->len; bit++) {
        struct blob *changed = blob_copy(blob_span(bytes));
        struct command c;

        changed->data[bit / 8] ^= (char)(1 << bit % 8);
        if (command_decode(blob_span(changed), &c, NULL) == 0) {
            struct replica *r = replica_new();
            struct buf snapshot = {0};

            (void)replica_apply(r, &c);
            replica_dump(r, &snapshot);
            replica_free(replica_start(buf_as_span(&snapshot)));
            replica_free(r);
            buf_fini(&snapshot);
        }
        blob_unref(changed);
    }
    blob_unref(bytes);
}
