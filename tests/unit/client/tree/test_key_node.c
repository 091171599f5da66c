/* The reader of nodes: its twin, the places of exact bytes, its filter and its limits. */
#include "base/num.h"
#include "client/tree/event_reply.h"
#include "client/tree/listing.h"
#include "node_twin.h"
#include "test.h"

/* The texts of this file have ' for each quote. */
static struct span json(struct buf *out, const char *text)
{
    buf_clear(out);
    for (; *text != '\0'; text++)
        buf_char(out, *text == '\'' ? '"' : *text);
    return buf_as_span(out);
}

static const char *const samples[] = {
    "{'action':'get','node':{'dir':true,'nodes':[{'key':'/"
    "a','dir':true,'expiration':'2027-01-01T00:"
    "00:00Z','ttl':-3,'nodes':[{'key':'/a/\\ufffd','value':'\\\\ufffd \xef\xbf\xbd','mode':'600',"
    "'version':2,'modifiedTime':'2026-01-01T00:00:00Z','leased':true,'modifiedIndex':7,"
    "'createdIndex':5}],'modifiedIndex':4,'createdIndex':4},{'key':'/b','value64':'/wA='},"
    "{'key':'/c','dir':true,'count':12},{'key':'/d','dir':true,'nodes':[]}]}}\n",
    "{'action':'set','node':{'key':'/k','value':'\\ufffd\\n\\u0000\\ud83d\\ude00','value64':'/"
    "w=='},"
    "'prevNode':{'k\\u0065y':'/k','value':'\xef\xbf\xbd\\ufffd}','ttl':9223372036854775807}}",
    " { 'more' : [ 1.5e3 , { 'node' : { } } ] , 'node' : { 'nodes' : [ null , 4 , { 'value64' : "
    "null"
    " , 'value' : '' } , [ ] ] , 'key' : '/late' , 'dir' : false , 'count' : 1.0 } , 'x' : 'y' } ",
};

TEST(agrees_with_its_twin_in_pieces_of_each_size, .times = CP_COUNT(samples))
{
    SCOPED(buf) text = {0};

    json(&text, samples[_i]);
    for (size_t bytes = 1; bytes <= text.len; bytes++)
        ck_assert(node_twin_compare(buf_as_span(&text), bytes));
}

TEST(agrees_with_its_twin_after_any_byte_has_changed, .times = CP_COUNT(samples))
{
    static const char bytes[] = "\"\\{}[],:1 x\xff";
    SCOPED(buf) text = {0};
    size_t compared = 0;

    json(&text, samples[_i]);
    for (size_t at = 0; at < text.len; at++) {
        char original = text.ptr[at];

        for (size_t i = 0; i < sizeof(bytes); i++) {
            text.ptr[at] = bytes[i];
            compared += node_twin_compare(buf_as_span(&text), 1 + (at + i) % 40);
        }
        text.ptr[at] = original;
        (void)node_twin_compare(span_make(text.ptr, at), 7);
    }
    ck_assert_uint_gt(compared, text.len);
}

/* ---- exact bytes ---- */

static const struct {
    const char *event, *value; /* NULL: lost */
} values[] = {
    {"{'node':{'value64':'/w=='}}", "\xff"},
    {"{'node':{'value':'\\ufffd','value64':'/w=='}}", "\xff"},
    {"{'node':{'value':'\\ufffd'},'value64':'/w=='}", "\xff"},
    {"{'value64':'/w==','node':{'value':'\\ufffd'}}", "\xff"},
    {"{'node':{'value':'\xef\xbf\xbd'}}", "\xef\xbf\xbd"},
    {"{'node':{'value':'\\\\ufffd'}}", "\\ufffd"},
    {"{'node':{'value':'\\ufffd'}}", NULL},
    {"{'node':{'value':'\xef\xbf\xbd\\ufffd'}}", NULL},
    {"{'node':{'value':'\xff'}}", NULL},
    {"{'node':{'value':'\\ud800'}}", NULL},
    {"{'node':{'value':'\\ufffd'},'value64':'/w'}", NULL},
    {"{'node':{'value64':'/w'}}", NULL},
    {"{'node':{'value':null,'value64':null}}", NULL},
};

TEST(a_value_is_exact_or_marked_as_lost, .times = CP_COUNT(values))
{
    SCOPED(buf) text = {0};
    SCOPED(key_node_reader) reader = {.json.rest = json(&text, values[_i].event)};
    SCOPED(event_reply) e = {0};

    ck_assert(event_reply_read(&reader, &e));
    ck_assert(e.node->has_lost_bytes == (values[_i].value == NULL));
    if (values[_i].value != NULL)
        ck_assert_str_eq(e.node->value.ptr, values[_i].value);
}

TEST(etcdctl_takes_a_replacement_for_the_value)
{
    SCOPED(buf) text = {0};
    SCOPED(key_node_reader) reader = {.json.rest = json(&text, "{'node':{'value':'\\ufffd'}}"),
                                      .accepts_replacements = true};
    SCOPED(event_reply) e = {0};

    ck_assert(event_reply_read(&reader, &e) && !e.node->has_lost_bytes);
    ck_assert_str_eq(e.node->value.ptr, "\xef\xbf\xbd");
}

/* ---- lists ---- */

TEST(a_list_has_the_events_of_one_member)
{
    SCOPED(buf) text = {0};
    SCOPED(key_node_reader) reader = {
        .json.rest = json(&text, "{'passed':[{'node':{}}],'changes':[{'action':'set','node':{'key':"
                                 "'/a'},'user':'ann','txn':3,'last':4},{'action':'delete','node':{"
                                 "'key':'/b'},'count':0}],'more':true}")};
    SCOPED(event_array) list = {0};

    ck_assert(event_array_read(&reader, "changes", &list));
    ck_assert_uint_eq(list.count, 2);
    ck_assert_str_eq(buf_cstr(&list.items[0].history.user), "ann");
    ck_assert(list.items[0].history.txn == 3 && list.items[0].history.last == 4);
    ck_assert(!list.items[0].history.has_count && list.items[1].history.has_count);
    ck_assert_str_eq(list.items[1].node->key.ptr, "/b");
    reader.json.rest = json(&text, "{'changes':[{'action':'set'}]}");
    ck_assert(!event_array_read(&reader, "changes", &list));
}

/* ---- the filter ---- */

static void add_keys(struct buf *out, const struct key_node *node)
{
    for (; node != NULL; node = node->next) {
        buf_printf(out, "%s ", node->key.ptr);
        add_keys(out, node->nodes);
    }
}

TEST(a_listing_yields_only_matches_and_an_event_also_their_directories)
{
    static const char *const patterns[] = {"x"};
    const struct key_filter filter = {{patterns, 1}, strlen("/x")};
    SCOPED(buf) text = {0}, listed = {0}, held = {0};
    SCOPED(listing) listing = {0};
    SCOPED(event_reply) e = {0};

    json(&text, "{'node':{'key':'/x','nodes':[{'key':'/x/a','nodes':[{'key':'/x/a/b'}]},{'key':'/x/"
                "c','nodes':[{'key':'/x/c/d'},{'key':'/x/c/x','nodes':[{'key':'/x/c/x/e'}]}]}]}}");
    ck_assert(listing_begin(&listing, buf_as_span(&text)));
    listing.reader.filter = filter;
    for (const struct key_node *node; (node = listing_read(&listing)) != NULL;)
        buf_printf(&listed, "%.*s ", (int)node->key.len, node->key.ptr);
    ck_assert_str_eq(buf_cstr(&listed), "/x/c/x /x/c/x/e ");

    SCOPED(key_node_reader) reader = {.json.rest = buf_as_span(&text), .filter = filter};

    ck_assert(event_reply_read(&reader, &e));
    add_keys(&held, e.node);
    ck_assert_str_eq(buf_cstr(&held), "/x /x/c /x/c/x /x/c/x/e ");
}

/* ---- limits ---- */

TEST(only_a_held_node_is_limited_in_depth, .times = 2)
{
    size_t levels = KEY_NODE_LEVELS_MAX + (size_t)_i, listed = 0;
    SCOPED(buf) text = {0};
    SCOPED(listing) listing = {0};
    SCOPED(event_reply) e = {0};

    buf_lit(&text, "{\"node\":");
    for (size_t i = 0; i < levels; i++)
        buf_lit(&text, "{\"nodes\":[");
    for (size_t i = 0; i < levels; i++)
        buf_lit(&text, "]}");
    buf_lit(&text, "}");

    SCOPED(key_node_reader) reader = {.json.rest = buf_as_span(&text)};

    ck_assert(event_reply_read(&reader, &e) == (_i == 0));
    ck_assert(reader.is_too_deep == (_i == 1));
    listing_add_piece(&listing, buf_as_span(&text));
    while (listing_read(&listing) != NULL)
        listed++;
    ck_assert(listed == levels && listing.place == LISTING_COMPLETE);
}

/* This would take minutes if each piece made the listing read the value from its start. */
TEST(a_node_in_pieces_is_limited_in_size)
{
    static char piece[16384];
    SCOPED(listing) listing = {0};
    const struct span start = SPAN("{\"value\":\"");

    memset(piece, 'x', sizeof(piece));
    listing_add_piece(&listing, SPAN("{\"node\":"));
    ck_assert(listing_read(&listing) == NULL);
    listing_add_piece(&listing, start);
    for (size_t left = LISTING_NODE_BYTES_MAX - start.len; left > 0;) {
        size_t bytes = num_min(left, sizeof(piece));

        (void)listing_read(&listing);
        listing_add_piece(&listing, span_make(piece, bytes));
        left -= bytes;
    }
    ck_assert(listing_read(&listing) == NULL && !listing_has_ended(&listing));
    listing_add_piece(&listing, SPAN("x"));
    ck_assert(listing_read(&listing) == NULL && listing.place == LISTING_FAILED);
}

TEST(a_value_of_json_is_not_read_again_at_each_brace)
{
    SCOPED(listing) listing = {0};
    size_t attempts = 0;

    listing_add_piece(&listing, SPAN("{\"node\":{\"key\":\"/k\",\"value\":\""));
    for (size_t i = 0; i < 1000; i++) {
        size_t before = listing.tried_bytes;

        ck_assert(listing_read(&listing) == NULL);
        attempts += listing.tried_bytes != before;
        listing_add_piece(&listing, SPAN("{\\\"a\\\\\\\":\\\"}"));
    }
    ck_assert_uint_lt(attempts, 16);
    ck_assert(listing_read(&listing) == NULL);
    listing_add_piece(&listing, SPAN("\\"));
    ck_assert(listing_read(&listing) == NULL);
    listing_add_piece(&listing, SPAN("\\\"}}"));
    ck_assert(listing_read(&listing) != NULL);
    ck_assert(listing_read(&listing) == NULL && listing.place == LISTING_COMPLETE);
}
