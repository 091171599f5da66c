/* A rollback through the API: which other writes make it fail, and what its plan shows. */
#include "rig.h"

#include "base/clock.h"
#include "base/proto/key_mode.h"
#include "data/codec/command.h"
#include "data/codec/txn.h"
#include "data/store/history/past_keep.h"

#define TEMPORARY OP_HAS_TTL

static struct buf text;

static void remember_the_last_hour(void)
{
    past_keep_limit_recent(engine.store, 100000, engine.now_ns);
}

static void setup(void)
{
    api_setup();
    remember_the_last_hour();
}

static void teardown(void)
{
    buf_fini(&text);
    api_teardown();
}

TEST_DEFAULTS(.setup = setup, .teardown = teardown);

/* Deletes the key if VALUE is NULL. Each test counts the indexes of its writes from 1. */
static void write_key(const char *key, const char *value, uint32_t flags)
{
    struct store_op op = {.verb = OP_DELETE, .flags = OP_RECURSIVE, .path = span_of(key)};
    struct store_result r;
    if (value != NULL)
        op = (struct store_op){
            .verb = OP_PUT, .flags = flags, .ttl_s = 600, .path = op.path, .value = span_of(value)};
    past_keep_begin(engine.store,
                    &(struct past_entry){.stamp_ns = engine.now_ns, .wall_ns = engine.now_ns});
    ck_assert_int_eq(store_apply(engine.store, &op, engine.now_ns, &r), V2_OK);
    (void)past_keep_end(engine.store);
    store_publish(engine.store);
}

/* Returns the status, and leaves the headers and the body in `text`. IF_MATCH may be NULL. */
static int ask(enum v2_method method, const char *target, const char *if_match)
{
    struct api_request rq = {.method = method, .target = span_of(target)};
    if (if_match != NULL)
        rq.if_match = span_of(if_match);
    struct api_reply reply = reply_to(&rq);
    int status = reply.status;
    buf_clear(&text);
    buf_span(&text, buf_as_span(&reply.headers));
    buf_span(&text, body_of(&reply));
    api_reply_fini(&reply);
    return status;
}

static bool shows(const char *part)
{
    return strstr(buf_cstr(&text), part) != NULL;
}

/* A key is written after the rollback was proposed, and before it is applied. */
static const struct {
    const char *target, *key;
    uint32_t flags;
    bool succeeds;
} races[] = {
    {"/v2/history/app", "/app/beat", TEMPORARY, true},
    {"/v2/history/app", "/app/other", 0, false},
    {"/v2/history/app?to=1", "/app/beat", TEMPORARY, true},
    {"/v2/history/app?to=1", "/app/other", 0, false},
    {"/v2/history/app?to=1", "/app/port", TEMPORARY, false},
    {"/v2/history/app?change=2", "/app/other", 0, true},
    {"/v2/history/app?change=2", "/app/port", 0, false},
};

TEST(a_write_makes_a_proposed_rollback_fail_if_the_plan_depends_on_it, .times = CP_COUNT(races))
{
    struct api_result out;
    struct command c;
    SCOPED(txn) t = {0};
    write_key("/app/port", "80", 0);
    write_key("/app/port", "81", 0);
    api_handle(&api, 0,
               &(struct api_request){.method = V2_M_POST, .target = span_of(races[_i].target)},
               &out);
    ck_assert_int_eq(out.outcome, API_PROPOSE);
    write_key(races[_i].key, "new", races[_i].flags);

    ck_assert_int_eq(command_decode(blob_span(out.proposal->command), &c, NULL), 0);
    ck_assert(txn_unpack(c.kind, c.txn, &t));
    ck_assert_int_eq(txn_conditions_hold(&t, store_pin(engine.store, 0), &text),
                     races[_i].succeeds);
    store_unpin(engine.store, 0);
    out.proposal->code = V2_RAFT_INTERNAL;
    api_write_reply(&out.proposal, &out.reply);
    api_reply_fini(&out.reply);
}

TEST(if_match_with_a_star_needs_a_key_that_exists)
{
    write_key("/app/port", "80", 0);
    ck_assert_int_eq(ask(V2_M_POST, "/v2/history/app?dryRun", "*"), 200);
    write_key("/app", NULL, 0);
    ck_assert_int_eq(ask(V2_M_POST, "/v2/history/app?dryRun", "*"), 412);
}

TEST(if_match_passes_a_heartbeat_only_after_an_index_that_can_be_checked)
{
    write_key("/app/port", "80", 0);
    write_key("/app/port", "81", 0);
    write_key("/app/beat", "up", TEMPORARY);
    ck_assert_int_eq(ask(V2_M_POST, "/v2/history/app?dryRun&to=1", "\"2\""), 200);
    ck_assert_int_eq(ask(V2_M_POST, "/v2/history/app?dryRun&to=1", "\"4\""), 412);
    ck_assert_int_eq(ask(V2_M_POST, "/v2/history/app?dryRun&to=2", "\"2\""), 412); /* no plan */
}

TEST(if_match_does_not_pass_a_change_that_is_forgotten)
{
    write_key("/app/port", "80", 0);
    write_key("/app/other", "unseen", 0);
    engine.now_ns += PAST_RECENT_AGE_NS + NS_PER_S;
    remember_the_last_hour();
    write_key("/app/beat", "good", TEMPORARY);
    write_key("/app/beat", "bad", TEMPORARY);
    ck_assert_int_eq(ask(V2_M_POST, "/v2/history/app/beat?dryRun", "\"1\""), 412);
}

TEST(if_match_does_not_pass_an_unseen_change_before_a_heartbeat)
{
    write_key("/app/port", "80", 0);
    write_key("/app/port", "81", 0);
    write_key("/app/other", "unseen", 0);
    write_key("/app/beat", "up", TEMPORARY);
    write_key("/app/other", "unseen", 0); /* it changes nothing */
    ck_assert_int_eq(ask(V2_M_POST, "/v2/history/app?dryRun&change=2", "\"2\""), 412);
    ck_assert_int_eq(ask(V2_M_POST, "/v2/history/app?dryRun&change=2", "\"3\""), 200);
}

TEST(if_match_does_not_pass_a_write_of_any_key_in_the_plan, .times = 3)
{
    static const char *const keys[] = {"/app/a", "/app/b", "/app/c"};
    for (unsigned i = 0; i < 6; i++)
        write_key(keys[i % 3], i < 3 ? "good" : "bad", 0);
    write_key(keys[_i], "bad", 0);
    ck_assert_int_eq(ask(V2_M_POST, "/v2/history/app?dryRun&to=3", "\"6\""), 412);
}

/* The plan that the client has seen left that directory in place. */
TEST(if_match_does_not_pass_the_end_of_a_temporary_key_whose_directory_would_now_be_deleted)
{
    write_key("/app/port", "80", 0);
    write_key("/app/new/k", "1", 0);
    write_key("/app/new/beat", "up", TEMPORARY);
    write_key("/app/beat", "up", TEMPORARY);
    ck_assert_int_eq(ask(V2_M_POST, "/v2/history/app?dryRun&to=1", "\"3\""), 200);
    write_key("/app/new/beat", NULL, 0);
    ck_assert_int_eq(ask(V2_M_POST, "/v2/history/app?dryRun&to=1", "\"4\""), 412);
    write_key("/app/beat", "up", TEMPORARY);
    ck_assert_int_eq(ask(V2_M_POST, "/v2/history/app?dryRun&to=1", "\"5\""), 200);
}

TEST(a_plan_shows_the_mode_that_each_key_will_have)
{
    const uint32_t closed = op_flags_of_mode(key_mode_of_file(0600));
    write_key("/app/kept", "1", closed);
    write_key("/app/plain", "1", 0);
    write_key("/app/kept", "2", 0);
    write_key("/app/plain", "2", closed);
    write_key("/app/new", "2", closed);
    ck_assert_int_eq(ask(V2_M_POST, "/v2/history/app?dryRun&to=2", NULL), 200);
    ck_assert(shows("\"node\":{\"key\":\"/app/kept\",\"value\":\"1\",\"mode\":\"600\"}"));
    ck_assert(shows("\"node\":{\"key\":\"/app/new\"}"));
    ck_assert(shows("\"node\":{\"key\":\"/app/plain\",\"value\":\"1\"}"));
    ck_assert(shows("\"prevNode\":{\"key\":\"/app/plain\",\"value\":\"2\",\"mode\":\"600\"}"));
}

TEST(with_keys_neither_a_plan_nor_a_list_shows_a_value)
{
    write_key("/app/k", "\xff", 0);
    write_key("/app/k", "\xfe", 0);
    ck_assert(ask(V2_M_POST, "/v2/history/app?dryRun", NULL) == 200 && shows("\"value64\""));
    ck_assert(ask(V2_M_POST, "/v2/history/app?dryRun&keys", NULL) == 200 && !shows("\"value"));
    ck_assert(ask(V2_M_GET, "/v2/history/app", NULL) == 200 && shows("\"value64\""));
    ck_assert(ask(V2_M_GET, "/v2/history/app?keys", NULL) == 200 && !shows("\"value"));
}

TEST(a_member_that_remembers_a_whole_hour_sends_no_client_to_another, .times = 2)
{
    bool is_young = _i == 0;
    past_keep_limit_recent(engine.store, 0, engine.now_ns);
    write_key("/app/port", "80", 0);
    write_key("/app/port", "81", 0);
    remember_the_last_hour();
    write_key("/other", "1", 0);
    engine.now_ns += is_young ? NS_PER_S : PAST_RECENT_AGE_NS + NS_PER_S;
    ck_assert_int_eq(ask(V2_M_POST, "/v2/history/app?to=1", NULL), 400);
    ck_assert(shows("A backup may have older values"));
    ck_assert_int_eq(shows("X-Copse-Forgotten"), is_young);
}
