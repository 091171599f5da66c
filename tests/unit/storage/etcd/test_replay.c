/* Entries of the log: what the archives of etcd do not have. */
#include "storage/etcd/replay.h"
#include "messages.h"
#include "rig.h"

#define NOW INT64_C(1790000000000000000) /* a time in 2026 */

static int replay(struct etcd_store *s, unsigned type, const struct buf *data)
{
    struct buf entry = {0};
    struct err e;
    uint64_t term;
    message_number(&entry, 1, type);
    message_number(&entry, 2, 7);
    message_bytes(&entry, 4, buf_as_span(data));
    int rv = replay_entry(s, buf_as_span(&entry), NOW, &term, &e);
    ck_assert_uint_eq(term, 7);
    ck_assert_uint_eq(store_index(s->keys), store_index(s->system));
    ck_assert_uint_eq(store_index(s->keys), s->history.last);
    buf_fini(&entry);
    return rv;
}

static void write(struct etcd_store *s, const char *method, struct span path, uint64_t expires_ns)
{
    struct buf r = {0};
    message_bytes(&r, 2, span_of(method));
    message_bytes(&r, 3, path);
    message_bytes(&r, 4, SPAN("v"));
    if (expires_ns != 0)
        message_number(&r, 9, expires_ns);
    ck_assert_int_eq(replay(s, 0, &r), 0);
    buf_fini(&r);
}

TEST(expiry)
{
    struct etcd_store *s = etcd_store_new();
    struct buf sync = {0};
    write(s, "PUT", SPAN("/1/a"), NOW + 1);
    write(s, "PUT", SPAN("/1/b"), NOW + 2);
    message_bytes(&sync, 2, SPAN("SYNC"));
    message_number(&sync, 15, NOW + 1);
    ck_assert_int_eq(replay(s, 0, &sync), 0);
    ck_assert_uint_eq(store_index(s->keys), 3);
    ck_assert_int_eq(store_next_expiry(s->keys), NOW + 2);
    buf_fini(&sync);
    etcd_store_free(s);
}

TEST(update_of_a_directory, .times = 2)
{
    struct etcd_store *s = etcd_store_new();
    const struct store_op version = {
        .verb = OP_PUT, .path = SPAN("/0/version"), .value = span_of(_i == 0 ? "3.4.0" : "3.5.0")};
    struct buf update = {0};
    ck_assert(replay_op(s, version, 0, NOW));
    replay_choose_rules(s, NULL, 0);
    write(s, "PUT", SPAN("/1/d/a"), 0);
    message_bytes(&update, 2, SPAN("PUT"));
    message_bytes(&update, 3, SPAN("/1/d"));
    message_number(&update, 8, 1); /* prevExist */
    ck_assert_int_eq(replay(s, 0, &update), 0);
    ck_assert_uint_eq(store_index(s->keys), _i == 0 ? 3 : 2);
    buf_fini(&update);
    etcd_store_free(s);
}

/* A key that copse cannot have still takes its index. */
TEST(long_key)
{
    struct etcd_store *s = etcd_store_new();
    struct buf path = {0};
    buf_lit(&path, "/1/");
    while (path.len <= LIMIT_PATH_BYTES + 2)
        buf_char(&path, 'n');
    write(s, "PUT", buf_as_span(&path), 0);
    write(s, "DELETE", buf_as_span(&path), 0);
    write(s, "PUT", SPAN("//1/a/"), 0); /* cleaned, as etcd does */
    ck_assert_uint_eq(store_index(s->keys), 2);
    ck_assert_uint_eq(s->long_keys.n, 1);
    struct store_stats stats;
    store_stats(s->keys, &stats);
    ck_assert_uint_eq(stats.files, 1);
    buf_fini(&path);
    etcd_store_free(s);
}

/* Changes of members: what each costs. */
static const struct {
    unsigned type, id;
    const char *member;
    uint64_t index; /* afterwards */
} changes[] = {
    {0, 1, "{\"id\":1,\"peerURLs\":[\"http://a:1\"]}", 1},
    {0, 1, "{\"id\":1,\"peerURLs\":[\"http://b:1\"]}", 1}, /* known */
    {0, 2, "{\"id\":2,\"peerURLs\":[\"http://a:1\"]}", 1}, /* the URL is taken */
    {3, 2, "{\"id\":2,\"peerURLs\":[\"http://b:1\"],\"isLearner\":true}", 2},
    {3, 6, "{\"id\":6,\"peerURLs\":[\"http://e:1\"],\"isLearner\":true}", 2}, /* a second one */
    {0, 1, "{\"id\":1,\"peerURLs\":null,\"isPromote\":true}", 2},             /* no learner */
    {3, 2, "{\"id\":2,\"peerURLs\":null,\"isPromote\":true}", 3},
    {0, 2, "{\"id\":2,\"peerURLs\":null,\"isPromote\":true}", 3}, /* promoted already */
    {0, 5, "{\"id\":5,\"peerURLs\":[\"http://b:1\"]}", 3}, /* taken by the promoted one */
    {2, 3, "{\"id\":3,\"peerURLs\":[\"http://c:1\"]}", 3}, /* unknown */
    {2, 2, "{\"id\":2,\"peerURLs\":[\"http://c:1\"]}", 4},
    {2, 2, "{\"id\":2,\"peerURLs\":[\"http://x:1\",\"http://a:1\"]}", 4},
    {1, 2, "", 6},
    {1, 2, "", 6},
    {0, 2, "{\"id\":2,\"peerURLs\":[\"http://d:1\"]}", 6}, /* removed for ever */
    {0, 4, "{\"id\":4,\"peerURLs\":[\"http://c:1\"]}", 7},
};

TEST(members)
{
    struct etcd_store *s = etcd_store_new();
    for (size_t i = 0; i < CP_COUNT(changes); i++) {
        struct buf change = {0};
        message_number(&change, 2, changes[i].type);
        message_number(&change, 3, changes[i].id);
        message_bytes(&change, 4, span_of(changes[i].member));
        ck_assert_int_eq(replay(s, 1, &change), 0);
        ck_assert_msg(store_index(s->keys) == changes[i].index, "change %zu: index %u", i,
                      (unsigned)store_index(s->keys));
        ck_assert_uint_eq(s->learner_id, changes[i].index == 2 ? 2 : 0);
        buf_fini(&change);
    }
    write(s, "PUT", SPAN("/0/members/1/attributes"), 0);
    write(s, "PUT", SPAN("/0/members/2/attributes"), 0); /* of a removed one: ignored */
    ck_assert_uint_eq(store_index(s->keys), 8);
    etcd_store_free(s);
}

TEST(not_etcds)
{
    struct etcd_store *s = etcd_store_new();
    struct buf bad = {0};
    buf_lit(&bad, "\x0a\xff");
    ck_assert_int_eq(replay(s, 0, &bad), ERR_CORRUPT);
    ck_assert_int_eq(replay(s, 1, &bad), ERR_CORRUPT);
    buf_fini(&bad);
    etcd_store_free(s);
}
