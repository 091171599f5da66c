/* GET /v2/backup: what is sent, and each refusal. */
#include "rig.h"

#include "base/mem.h"
#include "data/codec/load.h"
#include "data/store/account.h"
#include "data/store/read.h"

TEST_DEFAULTS(.setup = api_setup, .teardown = api_teardown);

static const struct api_request backup = {.method = V2_M_GET, .target = SPAN("/v2/backup")};

static void put(const char *path)
{
    struct store_result r;
    struct store_op op = {.verb = OP_PUT, .path = span_of(path), .value = SPAN("v")};
    ck_assert_int_eq(store_apply(engine.store, &op, engine.now_ns, &r), V2_OK);
    store_publish(engine.store);
}

static struct quorum_read *ask(void)
{
    struct api_result out;
    api_handle(&api, 0, &backup, &out);
    ck_assert_int_eq(out.outcome, API_READ);
    return out.read;
}

/* What the engine does once the read may run, and the reply to that. */
static void confirm(struct quorum_read *r, struct api_result *out)
{
    r->confirmed(r);
    api_read_reply(&api, 0, &backup, &r, out);
    ck_assert_ptr_null(r);
}

static void expect(struct api_result *out, int status, const char *body)
{
    ck_assert_int_eq(out->outcome, API_REPLY);
    ck_assert_int_eq(out->reply.status, status);
    same_text("the reply", buf_as_span(&out->reply.body), body);
    api_reply_fini(&out->reply);
}

static void nothing_is_pinned(void)
{
    uint64_t pinned;
    put("/later");
    ck_assert(!store_oldest_pin(engine.store, &pinned));
}

/* All that was written before the read ran, and nothing that came later. */
TEST(holds_the_tree)
{
    struct api_result out;
    struct buf piece = {0};
    struct load *load = load_new();
    struct load_result loaded;
    struct err e;
    struct quorum_read *r;
    put("/a/1");
    r = ask();
    put("/a/2");
    confirm(r, &out);
    ck_assert_int_eq(out.outcome, API_STREAM);
    ck_assert_int_eq(out.reply.type, API_TYPE_NDJSON);
    ck_assert_uint_eq(out.reply.etcd_index, store_index(engine.store));
    put("/a/3");
    while (api_listing_more(out.listing, &piece, 1)) {
        ck_assert_int_eq(load_feed(load, buf_as_span(&piece), &e), 0);
        buf_clear(&piece);
    }
    ck_assert_int_eq(load_finish(load, &loaded, &e), 0);
    ck_assert_uint_eq(loaded.sums.files, 2);
    load_result_fini(&loaded);
    load_free(load);
    buf_fini(&piece);
    api_reply_fini(&out.reply);
    api_listing_free(out.listing);
    nothing_is_pinned();
}

TEST(request_ends_early)
{
    struct quorum_read *r = ask();
    r->confirmed(r);
    api_read_forget(&r);
    r = ask();
    api_read_forget(&r);
    nothing_is_pinned();
}

TEST(no_leader)
{
    struct api_result out;
    struct quorum_read *r = ask();
    r->code = V2_RAFT_INTERNAL;
    buf_lit(&r->cause, "etcdserver: no leader");
    api_read_reply(&api, 0, &backup, &r, &out);
    expect(&out, 500,
           "{\"errorCode\":300,\"message\":\"Raft Internal Error\",\"cause\":\"etcdserver: no "
           "leader\",\"index\":0}\n");
}

TEST(no_pin_left)
{
    struct api_result out;
    int pins[STORE_LONG_PINS];
    for (size_t i = 0; i < CP_COUNT(pins); i++) {
        (void)store_pin(engine.store, 0);
        pins[i] = store_pin_keep(engine.store, 0);
        ck_assert_int_ge(pins[i], 0);
    }
    confirm(ask(), &out);
    ck_assert(out.reply.retry_after);
    expect(&out, 503,
           "{\"message\":\"too many backups and large listings are being read: try again later\"}");
    for (size_t i = 0; i < CP_COUNT(pins); i++)
        store_pin_release(engine.store, pins[i]);
}

static void set_accounts(enum account_verb verb)
{
    struct account_result r;
    struct account_op op = {.verb = verb, .name = SPAN("al"), .hash = SPAN("$2a$04$x")};
    account_apply(store_accounts(engine.store), &op, &r);
    ck_assert_ptr_nonnull(r.after);
    (void)store_burn(engine.store);
    store_set_accounts(engine.store, r.after);
    store_publish(engine.store);
}

#define EXPOSED                                                                                    \
    "{\"message\":\"users exist and auth is off: enable it, or use copse backup --data-dir. If "   \
    "the server's files are gone, save the output of copse export --hidden / instead. It lacks "   \
    "the accounts, and copse import loads it\"}"

/* Before the request, and while it waits: the user may be gone again when the reply begins. */
TEST(hashes_are_not_for_everybody)
{
    struct api_result out;
    struct quorum_read *r = ask();
    set_accounts(ACCOUNT_PUT_USER);
    r->confirmed(r);
    set_accounts(ACCOUNT_DELETE_USER);
    api_read_reply(&api, 0, &backup, &r, &out);
    expect(&out, 403, EXPOSED);
    set_accounts(ACCOUNT_PUT_USER);
    api_handle(&api, 0, &backup, &out);
    expect(&out, 403, EXPOSED);
    nothing_is_pinned();
}
