/* Requests that are refused for what they would show or destroy, and the nearest ones that pass.
 * A member that may lag first waits for a quorum read. No write is applied here. */
#include "rig.h"

#include "base/proto/index_gap.h"
#include "data/auth/grant.h"
#include "data/codec/txn.h"
#include "data/store/history/past_keep.h"
#include "data/store/history/past_rules.h"
#include "data/store/history/rollback_steps.h"

#define HASH "$2a$04$WUHhXETkX0fnYkrqZU3ta.djRF21twvHcAJ0pdCDDSAww0UQUwMei"

/* What can become of a request, besides a response with an HTTP status. */
enum { PROPOSED, WAITS, WATCHES };

static struct buf response; /* the body of the last one */

static void teardown(void)
{
    buf_fini(&response);
    rollback_steps_free(api.rollback_steps);
    api_teardown();
}

TEST_DEFAULTS(.setup = api_setup, .teardown = teardown);

static void change_accounts(struct account_op op)
{
    struct account_result r;
    account_apply(store_accounts(engine.store), &op, &r);
    ck_assert_ptr_nonnull(r.after);
    (void)store_burn(engine.store);
    store_set_accounts(engine.store, r.after);
    store_publish(engine.store);
}

static struct texts texts_of(struct buf *packed, const char *words)
{
    unsigned n = 0;
    for (struct span rest = span_of(words); rest.len > 0; n++)
        texts_pack(packed, span_cut(&rest, ' '));
    return (struct texts){.packed = buf_as_span(packed), .n = n};
}

/* Enables authentication. All requests are those of a guest, who gets exactly these patterns. */
static void allow(const char *read, const char *write)
{
    SCOPED(buf) reads = {0}, writes = {0};
    if (!accounts_enabled(store_accounts(engine.store))) {
        change_accounts((struct account_op){
            .verb = ACCOUNT_PUT_USER, .name = ACCOUNT_ROOT, .hash = SPAN(HASH)});
        change_accounts((struct account_op){.verb = ACCOUNT_ENABLE});
    }
    if (accounts_role(store_accounts(engine.store), ACCOUNT_GUEST) != NULL)
        change_accounts((struct account_op){.verb = ACCOUNT_DELETE_ROLE, .name = ACCOUNT_GUEST});
    change_accounts((struct account_op){
        .verb = ACCOUNT_PUT_ROLE,
        .name = ACCOUNT_GUEST,
        .list = {[ROLE_READ] = texts_of(&reads, read), [ROLE_WRITE] = texts_of(&writes, write)}});
}

/* Returns the index of the change. */
static uint64_t apply(struct store_op op)
{
    struct store_result r;
    past_keep_begin(engine.store, &(struct past_entry){.stamp_ns = engine.now_ns});
    ck_assert_int_eq(store_apply(engine.store, &op, engine.now_ns, &r), V2_OK);
    (void)past_keep_end(engine.store);
    store_publish(engine.store);
    return r.index;
}

static uint64_t put(const char *key, int bytes)
{
    SCOPED(buf) value = {0};
    buf_printf(&value, "%*s", bytes, "");
    return apply(
        (struct store_op){.verb = OP_PUT, .path = span_of(key), .value = buf_as_span(&value)});
}

static void remove_tree(const char *key)
{
    apply((struct store_op){.verb = OP_DELETE, .flags = OP_RECURSIVE, .path = span_of(key)});
}

static void remember_the_last_hour(uint64_t bytes)
{
    past_keep_limit_recent(engine.store, bytes, engine.now_ns);
}

/* Returns the index of the rule. */
static uint64_t keep_history(const char *key, uint64_t bytes)
{
    uint64_t index = store_burn(engine.store);
    past_rules_apply(engine.store,
                     &(struct past_op){.verb = PAST_KEEP, .key = span_of(key), .bytes = bytes}, 0);
    store_publish(engine.store);
    return index;
}

static int ask(enum v2_method method, const char *target, const char *body)
{
    const struct api_request rq = {
        .method = method, .target = span_of(target), .has_body = *body, .body = span_of(body)};
    struct api_result out;
    api_handle(&api, 0, &rq, &out);
    if (out.outcome == API_READ) {
        ck_assert_uint_eq(out.reply.body.len, 0);
        api_read_forget(&out.read);
        return WAITS;
    }
    if (out.outcome == API_WATCH) {
        watch_spec_fini(&out.watch);
        return WATCHES;
    }
    bool is_proposed = out.outcome == API_PROPOSE;
    if (is_proposed) {
        out.proposal->code = V2_RAFT_INTERNAL;
        api_write_reply(&out.proposal, &out.reply);
    }
    int result = is_proposed ? PROPOSED : out.reply.status;
    buf_clear(&response);
    buf_span(&response, body_of(&out.reply));
    api_reply_fini(&out.reply);
    return result;
}

/* The request for TARGET followed by INDEX. */
static int ask_at(enum v2_method method, const char *target, uint64_t index)
{
    SCOPED(buf) whole = {0};
    buf_printf(&whole, "%s%ju", target, (uintmax_t)index);
    return ask(method, buf_cstr(&whole), "");
}

TEST(a_write_that_depends_on_the_kind_of_its_key_needs_a_current_tree)
{
    static const struct {
        enum v2_method method;
        const char *target;
        int alone, in_a_cluster;
    } rows[] = {
        {V2_M_DELETE, "/v2/keys/in/value/", 401, WAITS},
        {V2_M_DELETE, "/v2/keys/in/missing/", PROPOSED, WAITS},
        {V2_M_DELETE, "/v2/keys/in/dir/", PROPOSED, PROPOSED},
        {V2_M_PUT, "/v2/keys/in/dir/?prevExist=true&ttl=9&value=", PROPOSED, PROPOSED},
        {V2_M_PUT, "/v2/keys/in/dir/?prevExist=true&ttl=9&value=1", 401, 401},
        {V2_M_PUT, "/v2/keys/dir?prevExist=true&ttl=9", 401, WAITS},
        {V2_M_PUT, "/v2/keys/missing?prevExist=true&ttl=9", PROPOSED, WAITS},
        {V2_M_PUT, "/v2/keys/missing?prevExist=true&ttl=9&value=1", PROPOSED, PROPOSED},
        {V2_M_PUT, "/v2/keys/value?prevExist=true&ttl=9&value=", PROPOSED, PROPOSED},
        {V2_M_PUT, "/v2/keys/value?ttl=9", PROPOSED, WAITS}, /* it must not erase a value */
        {V2_M_PUT, "/v2/keys/value?ttl=9&prevExist=false", PROPOSED, PROPOSED},
        {V2_M_PUT, "/v2/keys/missing?dir=true&ttl=9", 401, 401},
        {V2_M_PUT, "/v2/keys/missing?dir=true", PROPOSED, PROPOSED},
        {V2_M_POST, "/v2/keys/dir?dir=true&ttl=9", PROPOSED, PROPOSED},
    };
    put("/in/value", 1);
    put("/in/dir/k", 1);
    put("/value", 0);
    put("/dir/k", 1);
    allow("", "/in/value/* /in/missing/* /in/dir/* /value /missing /dir");
    for (size_t i = 0; i < CP_COUNT(rows); i++) {
        engine.shared = false;
        int alone = ask(rows[i].method, rows[i].target, "");
        engine.shared = true;
        int in_a_cluster = ask(rows[i].method, rows[i].target, "");
        ck_assert_msg(alone == rows[i].alone && in_a_cluster == rows[i].in_a_cluster, "%s: %d, %d",
                      rows[i].target, alone, in_a_cluster);
    }
    engine.shared = false;
    ck_assert_int_eq(ask(V2_M_POST, "/v2/txn",
                         "{\"then\":[{\"action\":\"set\",\"key\":\"/missing\",\"dir\":true}]}"),
                     PROPOSED);
    engine.loading = true; /* then every key looks missing */
    ck_assert_int_ne(ask(V2_M_DELETE, "/v2/keys/in/missing/", ""), PROPOSED);
}

TEST(a_transaction_that_only_reads_needs_a_current_tree)
{
    const char *body = "{\"then\":[{\"action\":\"get\",\"key\":\"/k\"}]}";
    put("/k", 1);
    ck_assert_int_eq(ask(V2_M_POST, "/v2/txn", body), 200);
    engine.loading = true;
    ck_assert_int_ne(ask(V2_M_POST, "/v2/txn", body), 200);
    engine.loading = false;
    engine.shared = true;
    ck_assert_int_eq(ask(V2_M_POST, "/v2/txn", body), WAITS);
}

/* Asks for the value of KEY so many times in one transaction. */
static int get_in_transaction(const char *key, int times)
{
    SCOPED(buf) body = {0};
    buf_lit(&body, "{\"then\":[");
    for (int i = 0; i < times; i++)
        buf_printf(&body, "%s{\"action\":\"get\",\"key\":\"%s\"}", i > 0 ? "," : "", key);
    buf_lit(&body, "]}");
    return ask(V2_M_POST, "/v2/txn", buf_cstr(&body));
}

TEST(the_values_that_a_transaction_reads_are_limited)
{
    put("/k", LIMIT_TXN_ANSWER_BYTES / 64);
    ck_assert_int_eq(get_in_transaction("/k", 64), 200);
    ck_assert_int_ne(get_in_transaction("/k", 65), 200);
    ck_assert_ptr_nonnull(strstr(buf_cstr(&response), "67108864"));
}

TEST(a_transaction_that_only_reads_needs_memory_for_its_whole_response, .times = 3)
{
    static char bytes[2 * MEMORY_HOLD_SMALL];
    bool is_binary = _i == 1, fails = _i == 2;
    int status = fails ? 412 : 200;
    SCOPED(buf) body = {0};
    struct memory_budget budget;

    memset(bytes, is_binary ? 0xff : 'x', sizeof bytes);
    apply((struct store_op){
        .verb = OP_PUT, .path = SPAN("/k"), .value = span_make(bytes, sizeof bytes)});
    buf_printf(&body, "{%s\"then\":[{\"action\":\"get\",\"key\":\"/k\"}]}",
               fails ? "\"if\":[{\"key\":\"/k\",\"value\":\"other\"}]," : "");
    ck_assert_int_eq(ask(V2_M_POST, "/v2/txn", buf_cstr(&body)), status);
    size_t response_bytes = response.len;
    ck_assert_uint_gt(response_bytes, sizeof bytes);

    memory_budget_init(&budget, 4096 * MIB);
    api.memory = &budget;
    budget.spare_bytes = 2 * (response_bytes - 1); /* one response may take half of it */
    ck_assert_int_eq(ask(V2_M_POST, "/v2/txn", buf_cstr(&body)), 507);
    budget.spare_bytes = 2 * (response_bytes + 1000);
    ck_assert_int_eq(ask(V2_M_POST, "/v2/txn", buf_cstr(&body)), status);
    budget.promised_bytes = budget.limit_bytes;
    ck_assert_int_eq(ask(V2_M_POST, "/v2/txn", buf_cstr(&body)),
                     memory_ceiling(&budget) < UINT64_MAX ? 503
                                                          : status); /* a sanitizer has none */
    api.memory = NULL;
}

TEST(a_transaction_that_was_cut_off_is_refused, .times = 2)
{
    struct api_reply reply = reply_to(&(struct api_request){.method = V2_M_POST,
                                                            .target = SPAN("/v2/txn"),
                                                            .has_body = true,
                                                            .body = SPAN("{\"then\":[]}"),
                                                            .body_too_large = _i});
    ck_assert_int_eq(reply.status, _i ? 400 : 200);
    api_reply_fini(&reply);
}

TEST(a_malformed_request_is_refused_before_its_permission_is_checked)
{
    allow("", "");
    ck_assert_int_eq(ask(V2_M_GET, "/v2/keys/k?recursive=true", ""), 401);
    ck_assert_int_eq(ask(V2_M_GET, "/v2/keys/k?recursive=maybe", ""), 400);
    ck_assert_ptr_null(strstr(buf_cstr(&response), "\"errorCode\":110"));
    engine.shared = true;
    engine.starting = true;
    api.caught_up_index = API_NOT_CAUGHT_UP;
    ck_assert_int_eq(ask(V2_M_GET, "/v2/keys/k?recursive=true", ""), WAITS);
    ck_assert_int_eq(ask(V2_M_GET, "/v2/keys/k?recursive=maybe", ""), 400);
}

TEST(a_member_is_protected_if_it_has_accounts_or_waits_for_them)
{
    ck_assert_int_eq(api_protection(&api, 0), API_UNPROTECTED);
    engine.starting = true;
    ck_assert_int_eq(api_protection(&api, 0), API_PROTECTION_UNKNOWN);
    api.needs_accounts = true;
    ck_assert_int_eq(api_protection(&api, 0), API_PROTECTED);
    api.needs_accounts = false;
    allow("", "");
    ck_assert_int_eq(api_protection(&api, 0), API_PROTECTED);
}

/* The index that a watch would name if it were refused for lack of a leader. */
static uint64_t refusal_index(void)
{
    const struct api_request rq = {.method = V2_M_GET,
                                   .target = SPAN("/v2/keys/k?wait=true&timeout=9")};
    struct api_result out;
    api_handle(&api, 0, &rq, &out);
    ck_assert_int_eq(out.outcome, API_WATCH);
    uint64_t index = out.watch.refusal_index;
    watch_spec_fini(&out.watch);
    return index;
}

/* A client would go on from an old index, and take old changes for new ones. */
TEST(only_a_member_with_a_current_tree_names_its_index_in_a_refusal)
{
    uint64_t index = put("/k", 1);
    api.caught_up_index = index + 1;
    ck_assert_uint_eq(refusal_index(), 0);
    api.caught_up_index = index;
    ck_assert_uint_eq(refusal_index(), index);
    engine.loading = true;
    ck_assert_uint_eq(refusal_index(), 0);
}

/* Whether a watch of /db/, which began with the patterns BEFORE, goes on with those AFTER. */
static bool watch_goes_on(const char *before, const char *after)
{
    const struct api_request rq = {.method = V2_M_GET,
                                   .target = SPAN("/v2/keys/db/?wait=true&recursive=true")};
    struct api_result out;
    allow(before, "");
    api_handle(&api, 0, &rq, &out);
    ck_assert_int_eq(out.outcome, API_WATCH);
    allow(after, "");
    bool holds = right_holds(&out.watch.rights[0], store_accounts(engine.store));
    watch_spec_fini(&out.watch);
    return holds;
}

TEST(a_watch_needs_each_permission_that_it_uses)
{
    ck_assert(watch_goes_on("/db /db/*", "/db*"));
    ck_assert(watch_goes_on("/db/*", "/db/*"));
    ck_assert(!watch_goes_on("/db /db/*", "/db"));
    ck_assert(!watch_goes_on("/db /db/*", "/db/*"));
    api.policy.checks_only_named_path = true;
    ck_assert(watch_goes_on("/db /db/*", "/db/*"));
}

#define RECORDS "/v2/keys/_copse-commits"

/* The guest may read and write the pattern. A read that is admitted finds no key. */
static const struct {
    const char *pattern, *target;
    bool may_read, may_write;
} records[] = {
    {"/a", RECORDS "/a/_pushes", true, true},
    {"/a/*", RECORDS "/a/_pushes", true, true},
    {"/a/*", RECORDS "/a/b/_pushes", true, true},
    {"/a/*", RECORDS "/ab/_pushes", false, false},
    {"/a/*", RECORDS "/_pushes", false, false},
    {"/a/*", RECORDS "/a/b", true, false},
    {"/a/*", RECORDS "/b/c", false, false},
    {"/a/*", RECORDS "/a/_pushes/b/_pushes", true, false},
    {"/a/*", "/v2/keys/_copse-commitz/a/_pushes", false, false},
};

TEST(the_record_of_pushes_has_the_permissions_of_its_key, .times = CP_COUNT(records))
{
    allow(records[_i].pattern, records[_i].pattern);
    ck_assert_int_eq(ask(V2_M_GET, records[_i].target, ""), records[_i].may_read ? 404 : 401);
    ck_assert_int_eq(ask(V2_M_DELETE, records[_i].target, ""),
                     records[_i].may_write ? PROPOSED : 401);
}

TEST(the_permission_for_all_in_a_directory_allows_an_append_but_no_write_of_the_directory)
{
    const char *append = "{\"then\":[{\"action\":\"append\",\"key\":\"/q\",\"value\":\"1\"}]}";
    const char *set = "{\"then\":[{\"action\":\"set\",\"key\":\"/q\",\"value\":\"1\"}]}";
    allow("", "/q/*");
    ck_assert_int_eq(ask(V2_M_POST, "/v2/txn", append), PROPOSED);
    ck_assert_int_eq(ask(V2_M_POST, "/v2/txn", set), 401);
    allow("", "/q/0*");
    ck_assert_int_eq(ask(V2_M_POST, "/v2/txn", append), 401);
}

TEST(counting_jobs_takes_the_permission_to_read_and_taking_one_also_that_to_write)
{
    allow("/q/*", "");
    ck_assert_int_eq(ask(V2_M_GET, "/v2/pop/q", ""), 200);
    ck_assert_int_eq(ask(V2_M_POST, "/v2/pop/q", ""), 401);
    allow("/q/0*", "/q/*"); /* this leaves out the hidden keys of jobs */
    ck_assert_int_eq(ask(V2_M_GET, "/v2/pop/q", ""), 401);
    ck_assert_int_eq(ask(V2_M_POST, "/v2/pop/q", ""), 401);
    allow("/q/*", "/q/*");
    ck_assert_int_eq(ask(V2_M_POST, "/v2/pop/q", ""), 404);
}

TEST(under_the_name_etcd_a_guest_gets_no_more_than_from_etcd)
{
    api.policy = (struct policy){.checks_only_named_path = true, .guest_needs_no_star = true};
    put("/app/_token", 1);
    allow("/app", "");
    ck_assert_int_eq(ask(V2_M_GET, "/v2/keys/app?recursive=true", ""), 200);
    ck_assert_int_eq(ask(V2_M_GET, "/v2/keys/app?recursive=true&hidden=true", ""), 401);
    ck_assert_int_eq(ask(V2_M_GET, "/v2/keys/app?recursive=true&at=1", ""), 401);
    ck_assert_int_eq(ask(V2_M_GET, "/v2/keys/app?depth=2", ""), 401);
    api.policy.guest_needs_no_star = false;
    ck_assert_int_eq(ask(V2_M_GET, "/v2/keys/app?recursive=true", ""), 401);
    api.policy.guest_needs_no_star = true;
    allow("/app/*", "");
    ck_assert_int_eq(ask(V2_M_GET, "/v2/keys/app?recursive=true&hidden=true", ""), 401);
    allow("/app /app/*", "");
    ck_assert_int_eq(ask(V2_M_GET, "/v2/keys/app?recursive=true&hidden=true", ""), 200);
}

TEST(the_two_patterns_of_a_user_add_up_only_for_a_read)
{
    SCOPED(buf) roles = {0};
    allow("/app /app/*", "/app /app/*");
    change_accounts((struct account_op){.verb = ACCOUNT_PUT_USER,
                                        .name = SPAN("ann"),
                                        .hash = SPAN(HASH),
                                        .list = {[USER_ROLES] = texts_of(&roles, "guest")}});
    const struct caller ann = {.kind = CALLER_USER, .user = SPAN("ann")};
    struct grant_ask tree = {.need = GRANT_READ, .key = SPAN("/app"), .recursive = true};
    ck_assert(grant_allows(store_accounts(engine.store), &ann, &tree));
    tree.need = GRANT_WRITE;
    ck_assert(!grant_allows(store_accounts(engine.store), &ann, &tree));
}

TEST(a_guest_is_root_who_may_read_or_write_all)
{
    static const char *const patterns[] = {"/app/*", "/*"};
    for (int i = 0; i < 4; i++) {
        allow(patterns[i / 2], patterns[i % 2]);
        ck_assert_int_eq(grant_guest_is_root(store_accounts(engine.store), false), i > 0);
    }
    change_accounts((struct account_op){.verb = ACCOUNT_DISABLE});
    ck_assert(!grant_guest_is_root(store_accounts(engine.store), false));
}

static int watch_from(uint64_t index)
{
    return ask_at(V2_M_GET, "/v2/keys/k?wait=true&waitIndex=", index);
}

TEST(after_a_restore_no_watch_may_be_ahead)
{
    ck_assert_int_eq(watch_from(1000), WATCHES);
    uint64_t index = store_raise(engine.store, INDEX_GAP);
    store_publish(engine.store);
    ck_assert_int_eq(watch_from(index + 1), WATCHES);
    ck_assert_int_eq(watch_from(index + 2), 400);
    engine.shared = true;
    ck_assert_int_eq(watch_from(index + 2), WAITS);
    api.policy.awaits_any_index = true;
    ck_assert_int_eq(watch_from(index + 2), WATCHES);
}

TEST(a_new_member_catches_up_before_a_watch_that_outlasts_outages)
{
    engine.shared = true;
    api.caught_up_index = API_NOT_CAUGHT_UP;
    ck_assert_int_eq(ask(V2_M_GET, "/v2/keys/k?wait=true", ""), WAITS);
    ck_assert_int_eq(ask(V2_M_GET, "/v2/keys/k?wait=true&timeout=9", ""), WATCHES);
}

#define DELETE_TREE(key) "{\"action\":\"delete\",\"recursive\":true,\"key\":\"" key "\"}"

/* A transaction of OPERATIONS, which also writes BYTES to KEY. */
static int transact(const char *operations, const char *key, int bytes)
{
    SCOPED(buf) body = {0};
    buf_printf(&body, "{\"then\":[%s,{\"action\":\"set\",\"key\":\"%s\",\"value\":\"%*s\"}]}",
               operations, key, bytes, "");
    return ask(V2_M_POST, "/v2/txn", buf_cstr(&body));
}

TEST(a_recursive_deletion_must_fit_into_the_key_history_with_its_transaction)
{
    enum { LIMIT = 10000, MOST = 6000, REFUSED = 403 };
    put("/site/a/k", MOST);
    put("/site/b/k", MOST);
    put("/site/value", MOST);
    put("/site/large", 2 * LIMIT);
    put("/other/k", 1);
    keep_history("/site", LIMIT);

    ck_assert_int_eq(transact(DELETE_TREE("/site/a"), "/site/new", 1), PROPOSED);
    ck_assert_int_eq(transact(DELETE_TREE("/site/a"), "/site/new", MOST), REFUSED);
    ck_assert_int_eq(transact(DELETE_TREE("/site/a"), "/site/value", 1), REFUSED);
    ck_assert_int_eq(transact(DELETE_TREE("/site/a") "," DELETE_TREE("/site/b"), "/k", 1), REFUSED);

    /* These delete no tree below the rule. */
    ck_assert_int_eq(transact(DELETE_TREE("/site/missing"), "/site/large", 1), PROPOSED);
    ck_assert_int_eq(transact(DELETE_TREE("/other"), "/site/large", 1), PROPOSED);
    ck_assert_int_eq(
        transact(DELETE_TREE("/other") ",{\"action\":\"delete\",\"key\":\"/site/large\"}", "/k", 1),
        PROPOSED);

    engine.shared = true; /* the limit may just have been raised */
    ck_assert_int_eq(ask(V2_M_DELETE, "/v2/keys/site?recursive=true", ""), WAITS);
    ck_assert_int_eq(ask(V2_M_DELETE, "/v2/keys/site/a?recursive=true", ""), PROPOSED);
}

TEST(the_history_of_a_name_that_had_a_value_needs_permission_for_that_value)
{
    remember_the_last_hour(MIB);
    put("/deleted", 1);
    allow("/deleted/* /created/* /both/* /dir/*", "/created*");
    remove_tree("/deleted");
    put("/created", 1);
    put("/both/k", 1);
    remove_tree("/both");
    put("/both", 1);
    put("/dir/k", 1);
    remove_tree("/dir");
    ck_assert_int_eq(ask(V2_M_GET, "/v2/history/deleted", ""), 401);
    ck_assert_int_eq(ask(V2_M_GET, "/v2/history/created", ""), 401);
    ck_assert_int_eq(ask(V2_M_GET, "/v2/history/both", ""), 401);
    ck_assert_int_eq(ask(V2_M_GET, "/v2/history/dir", ""), 200);

    /* A rollback shows the value, so the permission to write it is not enough. */
    ck_assert_int_eq(ask(V2_M_POST, "/v2/history/created", ""), 401);
    allow("/created*", "/created*");
    put("/created", 2);
    ck_assert_int_eq(ask(V2_M_POST, "/v2/history/created", ""), PROPOSED);
}

TEST(only_a_listing_of_changes_may_have_two_values_for_a_parameter)
{
    keep_history("/app", 0);
    ck_assert_int_eq(ask(V2_M_GET, "/v2/history/app?limit=1&limit=2", ""), 200);
    ck_assert_int_eq(ask(V2_M_PUT, "/v2/history/app?age=1&age=2", ""), 400);
}

TEST(the_index_of_another_key_does_not_undo_the_next_change)
{
    keep_history("/app", 0);
    uint64_t other = put("/other", 1), own = put("/app/k", 1);
    ck_assert_int_eq(ask_at(V2_M_POST, "/v2/history/app?change=", other), 400);
    ck_assert_ptr_nonnull(strstr(buf_cstr(&response), "is no change of /app"));
    ck_assert_int_eq(ask_at(V2_M_POST, "/v2/history/app?change=", own), PROPOSED);
}

TEST(a_change_of_accounts_hides_only_what_no_rule_keeps)
{
    uint64_t unknown = put("/app/k", 0);
    put("/app/k", 0);
    remember_the_last_hour(MIB);
    uint64_t before = put("/app/k", 1);
    uint64_t rule = keep_history("/app", 0);
    put("/app/k", 2);
    ck_assert_int_eq(ask_at(V2_M_GET, "/v2/keys/app/k?at=", before), 200);
    ck_assert_int_eq(ask_at(V2_M_GET, "/v2/keys/app/k?at=", unknown), 400);
    ck_assert_ptr_nonnull(strstr(buf_cstr(&response), "begins at index 2. "));
    allow("/app*", "");
    ck_assert_int_eq(ask_at(V2_M_GET, "/v2/keys/app/k?at=", rule), 200);
    ck_assert_int_eq(ask_at(V2_M_GET, "/v2/keys/app/k?at=", before), 400);
    ck_assert_ptr_nonnull(strstr(buf_cstr(&response), "/app begins at index 4\""));
}

TEST(a_deletion_is_remembered_as_soon_as_the_limit_has_grown)
{
    remember_the_last_hour(5000);
    put("/app/a", 3000);
    put("/app/b", 3000);
    remember_the_last_hour(MIB);
    remove_tree("/app");
    ck_assert_int_eq(ask(V2_M_POST, "/v2/history/app?dryRun", ""), 200);
    ck_assert_ptr_nonnull(strstr(buf_cstr(&response), "\"written\":2,"));
}

TEST(below_a_temporary_directory_only_a_changed_key_counts_as_skipped)
{
    keep_history("/app", 0);
    apply((struct store_op){
        .verb = OP_PUT, .flags = OP_DIR | OP_HAS_TTL, .ttl_s = 60, .path = SPAN("/app/service")});
    uint64_t index = put("/app/service/k", 1);
    for (int changes = 0; changes < 2; changes++) {
        ck_assert_int_eq(ask_at(V2_M_POST, "/v2/history/app/service/k?dryRun&to=", index), 200);
        ck_assert_int_eq(strstr(buf_cstr(&response), "skippedKeys") != NULL, changes);
        put("/app/service/k", 2);
    }
}

/* The deletion takes 4.5 MB, and the steps take as much again, and need half of that to spare. */
TEST(the_steps_of_a_rollback_must_not_push_their_target_out_of_the_last_hour, .times = 2)
{
    bool has_room = _i;
    uint64_t index = 0;
    for (int i = 0; i <= TXN_OPS_MAX; i++) {
        SCOPED(buf) key = {0};
        buf_printf(&key, "/app/%d", i);
        index = put(buf_cstr(&key), 1000);
    }
    remember_the_last_hour((has_room ? 13 : 10) * MIB);
    remove_tree("/app");
    ck_assert_int_eq(ask_at(V2_M_POST, "/v2/history/app?partial&to=", index),
                     has_room ? PROPOSED : 403);
    ck_assert(has_room || strstr(buf_cstr(&response), "this member's memory") != NULL);
}

/* Its pin does not keep those changes. Only a sanitizer is sure to see that it reads them. */
TEST(a_listing_of_the_past_outlasts_the_changes_of_the_last_hour)
{
    SCOPED(buf) target = {0}, rest = {0};
    struct api_result out;
    remember_the_last_hour(MIB);
    put("/app/a", 100000);
    buf_printf(&target, "/v2/keys/app?recursive=true&at=%ju", (uintmax_t)put("/app/dir/k", 3));
    remove_tree("/app");
    const struct api_request rq = {.method = V2_M_GET, .target = buf_as_span(&target)};
    api_handle(&api, 0, &rq, &out);
    ck_assert_int_eq(out.outcome, API_STREAM);
    past_keep_give_up_recent(engine.store);
    while (api_listing_more(out.listing, &rest, MIB))
        continue;
    ck_assert_ptr_nonnull(strstr(buf_cstr(&rest), "\"key\":\"/app/dir/k\",\"value\":\"   \""));
    api_listing_free(out.listing);
    api_reply_fini(&out.reply);
}

TEST(a_key_of_the_past_is_not_leased_because_a_directory_above_its_rule_expires)
{
    keep_history("/service/web", 0);
    apply((struct store_op){
        .verb = OP_PUT, .flags = OP_DIR | OP_HAS_TTL, .ttl_s = 60, .path = SPAN("/service")});
    uint64_t index = put("/service/web/k", 1);
    put("/service/web/k", 2);
    ck_assert_int_eq(ask_at(V2_M_GET, "/v2/keys/service/web?at=", index), 200);
    ck_assert_ptr_null(strstr(buf_cstr(&response), "\"leased\""));
}
