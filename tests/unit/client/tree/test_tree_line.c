/* Lines of export and import, both ways; the nodes of a listing; the whole input. */

#include "base/clock.h"
#include "base/proto/key_mode.h"
#include "client/tree/key_path.h"
#include "client/tree/listing.h"
#include "client/tree/tree_input.h"
#include "test.h"

#include <stdlib.h>
#include <unistd.h>

#define BAD_MODE "\"mode\" needs a value, and must be " KEY_MODE_NAMES

/* SAME: written again, the line is the same. */
static const struct {
    const char *text, *why;
    bool same;
} lines[] = {
    {"{\"key\":\"/a\",\"value\":\"\"}", NULL, true},
    {"{\"key\":\"/a b/\xc3\xbc\",\"value\":\"<&>\\n\\\"\\\\\\u0001\"}", NULL, true},
    {"{\"key\":\"/a\",\"value\":\"x\",\"expiration\":\"2026-11-21T08:14:12.706972192Z\"}", NULL,
     true},
    {"{\"key\":\"/a\",\"value\":\"x\",\"ttl\":60}", NULL, true},
    {"{\"key\":\"/a\",\"dir\":true}", NULL, true},
    {"{\"key\":\"/a\",\"dir\":true,\"ttl\":4294967295}", NULL, true},
    {"{\"key\":\"/a\",\"omitted\":true}", NULL, true},
    {"{\"exported\":\"/\"}", NULL, true},
    {"{\"exported\":\"/a/_b\"}", NULL, true},
    {"{\"key\":\"/a\",\"value64\":\"/wA=\",\"ttl\":60}", NULL, true},
    {"{\"key\":\"/a\",\"value\":\"x\",\"mode\":\"600\"}", NULL, true},
    {"{\"key\":\"/a\",\"value\":\"x\",\"mode\":\"private\"}", BAD_MODE, false},
    {"{\"key\":\"/a\",\"dir\":true,\"mode\":\"700\"}", BAD_MODE, false},
    {"{\"key\":\"/a\",\"value64\":\"/w\"}", "\"value64\" must be base64", false},
    {"{\"key\":\"/a\",\"value64\":\"\",\"value\":\"\"}",
     "either \"value\" or \"value64\", not both", false},
    /* a node of a response, with blanks */
    {" { \"key\" : \"/a\", \"value\":\"\\u00fc\", \"expiration\":\"2026-11-21T08:14:12Z\", "
     "\"ttl\":0, \"modifiedIndex\":4, \"createdIndex\":4 } ",
     NULL, false},
    {"{\"dir\":false,\"value\":\"v\",\"key\":\"/a\"}", NULL, false},
    {"", "unexpected end of JSON input", false},
    {"{\"key\":\"/a\",\"value\":\"x\"", "unexpected end of JSON input", false},
    {"{\"key\":\"/a\",\"value\":\"x\"}}", "invalid character '}' after top-level value", false},
    {"[]", "this is not a JSON object", false},
    {"{}", "a line needs either \"key\" or \"exported\"", false},
    {"{\"key\":\"/a\",\"exported\":\"/a\",\"value\":\"\"}",
     "a line needs either \"key\" or \"exported\"", false},
    {"{\"exported\":\"/a\",\"dir\":true}", "a line with \"exported\" cannot have other fields", false},
    {"{\"key\":\"/a\",\"value\":\"x\",\"vale\":1}", "unknown member \"vale\"", false},
    {"{\"key\":\"/a\",\"key\":\"/b\",\"value\":\"x\"}", "repeated member \"key\"", false},
    {"{\"key\":\"/a\",\"value\":5}", "\"value\" must be a string, in quotes", false},
    {"{\"key\":\"/a\",\"dir\":\"true\"}", "\"dir\" must be a bool", false},
    {"{\"key\":\"/a\"}", "no \"value\"; a directory has \"dir\":true", false},
    {"{\"key\":\"/a\",\"dir\":true,\"value\":\"\"}", "a directory or omitted key has no \"value\"",
     false},
    {"{\"key\":\"/a\",\"dir\":true,\"omitted\":true}", "either \"dir\" or \"omitted\", not both",
     false},
    {"{\"key\":\"/\",\"dir\":true}", "the directory / cannot be written", false},
    {"{\"key\":\"a\",\"value\":\"\"}", "write the key as /a", false},
    {"{\"key\":\"/a/\",\"value\":\"\"}", "write the key as /a", false},
    {"{\"key\":\"/a//b/../c\",\"value\":\"\"}", "write the key as /a/c", false},
    {"{\"key\":\"\",\"value\":\"\"}", "write the key as /", false},
    {"{\"exported\":\"/a/\"}", "write the key as /a", false},
    {"{\"key\":\"/a\",\"value\":\"\",\"ttl\":0}",
     "\"ttl\" must be a whole number of seconds, at least 1", false},
    {"{\"key\":\"/a\",\"value\":\"\",\"ttl\":1.5}",
     "\"ttl\" must be a whole number of seconds, at least 1", false},
    {"{\"key\":\"/a\",\"value\":\"\",\"ttl\":4294967296}",
     "\"ttl\" must be a whole number of seconds, at least 1", false},
    {"{\"key\":\"/a\",\"value\":\"\",\"expiration\":\"tomorrow\"}",
     "\"expiration\" must be a time such as \"2026-11-21T08:14:12Z\"", false},
    {"{\"key\":\"/a\",\"value\":\"\xff\"}", "not UTF-8", false},
};

TEST(line, .times = CP_COUNT(lines))
{
    struct buf strings = {0}, why = {0}, again = {0};
    struct tree_line l;
    bool ok = tree_line_read(span_of(lines[_i].text), &strings, &l, &why);

    ck_assert_str_eq(buf_cstr(&why), lines[_i].why != NULL ? lines[_i].why : "");
    ck_assert_int_eq(ok, lines[_i].why == NULL);
    if (lines[_i].same) {
        tree_line_write(&again, &l);
        again.len--;
        ck_assert_str_eq(buf_cstr(&again), lines[_i].text);
    }
    buf_fini(&strings);
    buf_fini(&why);
    buf_fini(&again);
}

/* ---- listings ---- */

static const struct {
    const char *body, *nodes;
} listings[] = {
    {"{\"action\":\"get\",\"node\":{\"key\":\"/f\",\"value\":\"v\",\"modifiedIndex\":7}}",
     "/f=v@7 "},
    {"{\"action\":\"get\",\"node\":{\"dir\":true}}", "(/empty) "},
    {"{\"node\":{\"dir\":true,\"nodes\":[{\"key\":\"/a\",\"dir\":true,\"nodes\":[{\"key\":\"/a/"
     "b\",\"value\":\"1\",\"modifiedIndex\":3,\"createdIndex\":3},{\"key\":\"/a/c\",\"dir\":true,"
     "\"modifiedIndex\":4}],\"modifiedIndex\":9},{\"key\":\"/z\",\"value\":\"2\",\"expiration\":"
     "\"1970-01-01T00:00:01Z\",\"ttl\":9,\"modifiedIndex\":5}]},\"more\":[]}",
     "(/) /a/ /a/b=1@3 /a/c/empty /z=2@5+1000000000 "},
    {"{\"node\":{\"key\":\"/a\",\"dir\":true,\"nodes\":[],\"modifiedIndex\":9}}", "/a/empty "},
    {"{\"node\":{\"key\":\"/a\",\"dir\":true,\"nodes\":[null,{\"key\":\"/a/"
     "b\",\"value\":\"\"},4]}}",
     "/a/ /a/b=@0 "},
    /* a byte that was not UTF-8; a backslash before the letters; the character itself */
    {"{\"node\":{\"dir\":true,\"nodes\":[{\"key\":\"/\\ufffd\",\"value\":\"\\\\\\ufffd\"},"
     "{\"key\":\"/b\",\"value\":\"\\\\ufffd\"},{\"key\":\"/c\",\"value\":\"\xef\xbf\xbd\"}]}}",
     "(/) !/\xef\xbf\xbd=!\\\xef\xbf\xbd@0 /b=\\ufffd@0 /c=\xef\xbf\xbd@0 "},
    {"{\"node\":null}", ""},
    {"[]", ""},
};

static void show(struct buf *b, const struct tree_node *n)
{
    buf_printf(b, "%s%.*s", n->damaged_key ? "!" : "", (int)n->key.len, n->key.ptr);
    if (n->key.len == 0)
        buf_printf(b, "(/%s)", n->is_empty ? "empty" : "");
    else if (n->is_dir)
        buf_printf(b, "/%s", n->is_empty ? "empty" : "");
    else
        buf_printf(b, "=%s%.*s@%llu", n->damaged_value ? "!" : "", (int)n->value.len, n->value.ptr,
                   (unsigned long long)n->modified);
    if (n->has_expiration)
        buf_printf(b, "+%lld", (long long)n->expires_ns);
    buf_char(b, ' ');
}

TEST(nodes, .times = CP_COUNT(listings))
{
    struct listing l;
    struct tree_node n;
    struct buf got = {0};

    if (listing_begin(&l, span_of(listings[_i].body))) {
        while (listing_next(&l, &n))
            show(&got, &n);
    }
    ck_assert_str_eq(buf_cstr(&got), listings[_i].nodes);
    listing_fini(&l);
    buf_fini(&got);
}

/* ---- the whole input ---- */

#define KEY(key) "{\"key\":\"" key "\",\"value\":\"v\"}\n"

static const struct {
    const char *text, *keys; /* or why not */
    unsigned expired;
} inputs[] = {
    {"", "", 0},
    {KEY("/b") "\n" KEY("/a/b") KEY("/a-b") KEY("/a/a"), "/a/a /a/b /a-b /b ", 0},
    {KEY("/a") "{\"key\":\"/b\",\"value\":\"\"}", "/a /b ", 0}, /* without the last newline */
    {KEY("/a") "\n{\"key\":\"/b\",\"val", "line 3: unexpected end of JSON input", 0},
    {KEY("/a") KEY("/b") KEY("/a"), "line 3: /a is already on line 1", 0},
    {KEY("/a/b") KEY("/a"), "line 2: /a needs a directory where there is a file, see line 1", 0},
    {"{\"key\":\"/d\",\"dir\":true,\"expiration\":\"2001-01-01T00:00:00Z\"}\n" KEY("/d/x")
         KEY("/d-x") "{\"key\":\"/f\",\"value\":\"\",\"expiration\":\"2001-01-01T00:00:00Z\"}\n",
     "/d-x ", 3},
};

TEST(input, .times = CP_COUNT(inputs))
{
    struct tree_input in;
    struct buf got = {0};
    int ends[2];

    ck_assert_int_eq(pipe(ends), 0);
    ck_assert_int_eq(write(ends[1], inputs[_i].text, strlen(inputs[_i].text)),
                     (ssize_t)strlen(inputs[_i].text));
    close(ends[1]);
    if (tree_input_read(&in, ends[0], TREE_INPUT_LIMITS, 1800000000 * NS_PER_S, &got) == 0) {
        for (size_t i = 0; i < in.entries.count; i++) {
            buf_span(&got, in.entries.nodes[i].key);
            buf_char(&got, ' ');
        }
        ck_assert_uint_eq(in.expired.count, inputs[_i].expired);
    }
    ck_assert_str_eq(buf_cstr(&got), inputs[_i].keys);
    tree_input_fini(&in);
    close(ends[0]);
    buf_fini(&got);
}

/* Returns the complaint about TEXT, which the caller finishes. */
static struct buf read_within(struct span text, struct tree_input_limits limits)
{
    struct tree_input in;
    struct buf why = {0};
    int ends[2];

    ck_assert_int_eq(pipe(ends), 0);
    ck_assert_int_eq(write(ends[1], text.ptr, text.len), (ssize_t)text.len);
    close(ends[1]);

    int rc = tree_input_read(&in, ends[0], limits, 0, &why);

    ck_assert((rc == 0) == (why.len == 0));
    tree_input_fini(&in);
    close(ends[0]);
    return why;
}

TEST(an_input_may_reach_its_limits_but_not_pass_them)
{
    const struct span text = SPAN("{\"key\":\"/a\",\"value\":\"\"}\n{\"key\":\"/b\",\"value\":\"\"}\n");
    SCOPED(buf) at_both = read_within(text, (struct tree_input_limits){2, 48});
    SCOPED(buf) keys = read_within(text, (struct tree_input_limits){1, 48});
    SCOPED(buf) bytes = read_within(text, (struct tree_input_limits){2, 47});

    ck_assert_str_eq(buf_cstr(&at_both), "");
    ck_assert(span_starts(buf_as_span(&keys), SPAN("the input has more than 1 keys")));
    ck_assert(span_starts(buf_as_span(&bytes), SPAN("the input has more than 47 bytes")));
}

TEST(paths)
{
    static const char *const ordered[] = {"/", "/a", "/a/b", "/a/b/c", "/a/c", "/a!", "/a-b", "/b"};

    for (size_t i = 0; i < CP_COUNT(ordered); i++) {
        for (size_t k = 0; k < CP_COUNT(ordered); k++)
            ck_assert_int_eq(key_path_order(span_of(ordered[i]), span_of(ordered[k])),
                             (i > k) - (i < k));
    }
    ck_assert(key_path_is_below(SPAN("/a/b"), SPAN("/a")));
    ck_assert(key_path_is_below(SPAN("/a"), SPAN("/")));
    ck_assert(!key_path_is_below(SPAN("/a"), SPAN("/a")));
    ck_assert(!key_path_is_below(SPAN("/ab"), SPAN("/a")));
    ck_assert(key_path_is_listed(SPAN("/"), SPAN("/")));
    ck_assert(key_path_is_listed(SPAN("/_a/b"), SPAN("/_a")));
    ck_assert(key_path_is_listed(SPAN("/a_/b"), SPAN("/")));
    ck_assert(!key_path_is_listed(SPAN("/_a"), SPAN("/")));
    ck_assert(!key_path_is_listed(SPAN("/a/_b/c"), SPAN("/a")));
    ck_assert_uint_eq(key_path_depth(SPAN("/a")), 1);
    ck_assert_uint_eq(key_path_depth(SPAN("/a/b/c")), 3);
}
