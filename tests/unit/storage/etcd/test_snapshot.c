/* Snapshots: etcd's JSON into stores. */
#include "base/json/gojson.h"
#include "data/store/read.h"
#include "storage/etcd/etcd_store.h"
#include "storage/etcd/summary.h"
#include "store_look.h"
#include "rig.h"

#define NEVER "\"ExpireTime\":\"0001-01-01T00:00:00Z\""
#define FILE_OF(index, value)                                                                      \
    "{\"Path\":\"\",\"CreatedIndex\":" index ",\"ModifiedIndex\":" index "," NEVER                 \
    ",\"Value\":\"" value "\",\"Children\":null}"
#define DIR_OF(index, children)                                                                    \
    "{\"Path\":\"\",\"CreatedIndex\":" index ",\"ModifiedIndex\":" index "," NEVER                 \
    ",\"Value\":\"\",\"Children\":{" children "}}"
#define STORE_OF(keys, events)                                                                     \
    "{\"Root\":" DIR_OF(                                                                           \
        "0", "\"0\":" DIR_OF("0", "") ",\"1\":" DIR_OF(                                            \
                 "0", keys)) ",\"WatcherHub\":{\"EventHistory\":{\"Queue\":{\"Events\":[" events   \
                             "],\"Size\":0}}},\"CurrentIndex\":9}"

static int load(struct etcd_store *s, const char *json, struct err *e)
{
    struct buf why = {0};
    struct snapshot_file file = {.json = span_of(json)};
    ck_assert_msg(gojson_check(file.json, &why), "%s", buf_cstr(&why));
    return etcd_store_load(s, &file, (struct etcd_store_progress){.tell = NULL}, e);
}

static const struct node *find(struct etcd_store *s, const char *path)
{
    const struct node *n = NULL;
    size_t cause_len;
    (void)read_find(store_pin(s->keys, 0), span_of(path), &n, &cause_len);
    store_unpin(s->keys, 0);
    return n;
}

static void check_value(struct etcd_store *s, const char *path, const char *value)
{
    struct node_view view;
    const struct node *n = find(s, path);
    ck_assert_msg(n != NULL, "%s is missing", path);
    node_view(n, &view);
    ck_assert_msg(span_eq(view.value, span_of(value)), "%s: %.*s", path, (int)view.value.len,
                  view.value.ptr);
}

/* Bytes that were not UTF-8 have become U+FFFD, in names too: they stand elsewhere then, and may be
 * the same. */
TEST(names_out_of_order)
{
    struct etcd_store *s = etcd_store_new();
    struct err e;
    ck_assert_int_eq(
        load(s,
             STORE_OF("\"a\\ufffd\":" FILE_OF("1", "one") ",\"a\\ufffd\":" FILE_OF(
                          "2", "two") ",\"aé\":" DIR_OF("3", "\"x\":" FILE_OF("4", "four")),
                      ""),
             &e),
        0);
    check_value(s, "/a\xef\xbf\xbd", "two");
    check_value(s, "/aé/x", "four");
    ck_assert(s->may_be_damaged);
    ck_assert_uint_eq(history_oldest(&s->history), 10); /* no events, so nothing is kept */
    store_check(s->keys);
    store_check(s->system);
    etcd_store_free(s);
}

/* Each as large as the last one that fits, and one beyond. */
TEST(long_names)
{
    for (size_t len = LIMIT_PATH_BYTES - 1; len <= LIMIT_PATH_BYTES; len++) {
        struct etcd_store *s = etcd_store_new();
        struct buf json = {0}, name = {0};
        struct err e;
        for (size_t i = 0; i < len; i++)
            buf_char(&name, 'n');
        buf_printf(&json, STORE_OF("\"%s\":" FILE_OF("1", "v") ",\"o\":" FILE_OF("2", "v"), ""),
                   buf_cstr(&name));
        ck_assert_int_eq(load(s, buf_cstr(&json), &e), 0);
        ck_assert_uint_eq(s->long_keys.n, len == LIMIT_PATH_BYTES);
        check_value(s, "/o", "v");
        buf_fini(&json);
        buf_fini(&name);
        etcd_store_free(s);
    }
}

#define EVENT(action, index, rest)                                                                 \
    "{\"action\":\"" action "\",\"node\":{\"key\":\"/1/a\",\"modifiedIndex\":" index               \
    ",\"createdIndex\":1" rest "}}"

/* The ring of events may begin anywhere; those of members take a place only. */
TEST(events)
{
    struct etcd_store *s = etcd_store_new();
    struct err e;
    ck_assert_int_eq(
        load(s,
             STORE_OF(
                 "",
                 EVENT("set", "8", ",\"value\":\"b\"") "," EVENT("delete", "9", "") ",null," EVENT(
                     "set", "6",
                     ",\"value\":\"a\",\"expiration\":\"2058-01-01T05:30:00+05:"
                     "30\",\"ttl\":7") ",{\"action\":\"set\",\"node\":{\"key\":"
                                       "\"/0/members\",\"modifiedIndex\":7}}"),
             &e),
        0);
    ck_assert_uint_eq(history_oldest(&s->history), 6);
    ck_assert_uint_eq(s->history.last, 9);
    ck_assert_uint_eq(s->history.events, 3);
    struct event_list list = history_list(&s->history);
    struct span first = event_json(event_list_next(&list, &(struct event_cursor){0}));
    ck_assert(span_eq(first, SPAN("{\"action\":\"set\",\"node\":{\"key\":\"/a\",\"value\":\"a\","
                                  "\"expiration\":\"2058-01-01T00:00:00Z\",\"ttl\":7,"
                                  "\"modifiedIndex\":6,\"createdIndex\":1}}\n")));
    event_list_fini(&list);
    etcd_store_free(s);
}

#define ROOT_WITH_INDEX(index)                                                                     \
    "{\"Root\":" DIR_OF("0", "\"1\":" DIR_OF("0", "")) ",\"CurrentIndex\":" index "}"

TEST(largest_index)
{
    struct etcd_store *s = etcd_store_new();
    struct err e;
    ck_assert_int_eq(load(s, ROOT_WITH_INDEX("9223372036854775807"), &e), 0);
    ck_assert_uint_eq(store_index(s->keys), LIMIT_ETCD_INDEX);
    etcd_store_free(s);
}

TEST(a_bad_node_is_named)
{
    struct etcd_store *s = etcd_store_new();
    struct err e;
    const char *json = STORE_OF("\"d\":" DIR_OF("1", "\"\\u001bf\":" FILE_OF("10", "")), "");
    ck_assert_int_eq(load(s, json, &e), ERR_CORRUPT);
    ck_assert_str_eq(e.text, "node /1/d/?f: an index beyond the store's");
    etcd_store_free(s);
}

static const char *const refused[] = {
    ROOT_WITH_INDEX("9223372036854775808"),
    "{}",
    "[1]",
    "{\"CurrentIndex\":9}",
    "{\"CurrentIndex\":9,\"Root\":7}",
    "{\"CurrentIndex\":9,\"Root\":{}}",
    "{\"CurrentIndex\":9,\"Root\":" DIR_OF("0", "") "}",
    "{\"CurrentIndex\":9,\"Root\":" FILE_OF("0", "") "}",
    "{\"CurrentIndex\":-1,\"Root\":" DIR_OF("0", "\"1\":" DIR_OF("0", "")) "}",
    "{\"CurrentIndex\":9,\"Root\":" DIR_OF("0", "\"1\":" FILE_OF("0", "")) "}",
    STORE_OF("\"a\":" FILE_OF("10", "an index beyond"), ""),
    STORE_OF("\"b\":" FILE_OF("1", "") ",\"a\":" FILE_OF("2", ""), ""),
    STORE_OF("\"\":" FILE_OF("1", ""), ""),
    STORE_OF("\"a/b\":" FILE_OF("1", ""), ""),
    STORE_OF("\"a\":{\"Children\":null,\"ExpireTime\":\"soon\"}", ""),
};

TEST(not_etcds, .times = CP_COUNT(refused))
{
    struct etcd_store *s = etcd_store_new();
    struct err e;
    ck_assert_int_eq(load(s, refused[_i], &e), ERR_CORRUPT);
    etcd_store_free(s);
}

#define EXPIRES(children)                                                                          \
    "{\"CreatedIndex\":1,\"ModifiedIndex\":1,\"ExpireTime\":\"2026-01-01T00:00:00Z\","             \
    "\"Children\":" children "}"

/* Each loss is told, with names. */
TEST(losses)
{
    struct etcd_store *s = etcd_store_new();
    struct buf notes = {0}, json = {0}, name = {0};
    struct etcd_info info = {.users = 0};
    struct etcd_conf conf = {
        .note = take_note, .ctx = &notes, .now_ns = INT64_C(1790000000000000000)};
    struct err e;
    for (size_t i = 0; i < LIMIT_PATH_BYTES; i++)
        buf_char(&name, 'n');
    buf_printf(&json,
               STORE_OF("\"bad\":" FILE_OF("2", "\\ufffd") ",\"dir\":" EXPIRES("{\"a\":" FILE_OF(
                            "3", "") ",\"b\":" FILE_OF("4", "") "}") ",\"%s\":" FILE_OF("5", ""),
                        ""),
               buf_cstr(&name));
    ck_assert_int_eq(load(s, buf_cstr(&json), &e), 0);
    etcd_store_finish(s);
    ck_assert_int_eq(summary_make(s, &conf, &info, &e), 0);
    name.len = 59;
    buf_clear(&json);
    buf_printf(&json,
               "1 value was damaged by etcd's snapshot: /bad\n"
               "3 keys have expired and will be removed when the server starts\n"
               "left out, too long: /%s…\n",
               buf_cstr(&name));
    ck_assert_str_eq(buf_cstr(&notes), buf_cstr(&json));
    buf_fini(&notes);
    buf_fini(&json);
    buf_fini(&name);
    etcd_store_free(s);
}
