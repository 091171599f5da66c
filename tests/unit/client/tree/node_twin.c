#include "node_twin.h"

#include "base/base64.h"
#include "base/json/gojson.h"
#include "base/num.h"
#include "client/tree/event_reply.h"
#include "client/tree/listing.h"

#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>

static void describe(struct buf *out, const struct key_node *n, size_t depth)
{
    const struct span texts[] = {n->key,           n->value, n->expiration,
                                 n->modified_time, n->mode,  n->action};

    for (size_t i = 0; i < CP_COUNT(texts); i++) {
        buf_printf(out, "%zu:", texts[i].len);
        buf_span(out, texts[i]);
        buf_char(out, ' ');
    }
    buf_printf(
        out, "%zu %" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRId64 " %d%d%d%d%d%d%d\n",
        depth, n->created, n->modified, n->version, n->count, n->ttl_s, n->is_dir, n->is_leased,
        n->has_value, n->has_lost_bytes, n->has_lost_name, n->has_list, n->has_children);
}

/* ---- the twin ---- */

static json_t *parse(struct span text)
{
    return json_loadb(text.ptr, text.len, JSON_REJECT_DUPLICATES | JSON_ALLOW_NUL, NULL);
}

/* A string has lost bytes if it differs from the same string in this result. */
static json_t *parse_without_replacements(struct span text)
{
    SCOPED(buf) changed = {0};

    while (text.len > 0) {
        bool is_replacement = text.len >= 6 && span_eq_nocase(span_make(text.ptr, 6), "\\ufffd");
        size_t bytes = is_replacement ? 6 : num_min(text.ptr[0] == '\\' ? 2 : 1, text.len);

        buf_span(&changed, is_replacement ? SPAN("?") : span_make(text.ptr, bytes));
        text = span_from(text, bytes);
    }
    return parse(buf_as_span(&changed));
}

static struct span text_of(const json_t *object, const char *name)
{
    const json_t *value = json_object_get(object, name);

    return span_make(json_string_value(value), json_string_length(value));
}

static uint64_t number_of(const json_t *object, const char *name)
{
    json_int_t number = json_integer_value(json_object_get(object, name));

    return number > 0 ? (uint64_t)number : 0;
}

/* Returns the members up to the children. */
static json_t *head_of(json_t *node)
{
    json_t *head = json_object(), *value;
    const char *name;

    json_object_foreach(node, name, value)
    {
        json_object_set(head, name, value);
        if (strcmp(name, "nodes") == 0 && json_array_size(value) > 0)
            break;
    }
    return head;
}

static void describe_json(struct buf *out, json_t *whole, const json_t *changed, size_t depth,
                          bool is_listed)
{
    if (!json_is_object(whole))
        return;

    json_auto_t *node = is_listed ? head_of(whole) : json_incref(whole);
    const json_t *nodes = json_object_get(node, "nodes"),
                 *encoded = json_object_get(node, "value64");
    SCOPED(buf) bytes = {0};
    struct key_node n = {.key = text_of(node, "key"),
                         .value = text_of(node, "value"),
                         .expiration = text_of(node, "expiration"),
                         .modified_time = text_of(node, "modifiedTime"),
                         .mode = text_of(node, "mode"),
                         .action = text_of(node, "action"),
                         .created = number_of(node, "createdIndex"),
                         .modified = number_of(node, "modifiedIndex"),
                         .version = number_of(node, "version"),
                         .count = number_of(node, "count"),
                         .ttl_s = json_integer_value(json_object_get(node, "ttl")),
                         .is_dir = json_is_true(json_object_get(node, "dir")),
                         .is_leased = json_is_true(json_object_get(node, "leased")),
                         .has_value = json_is_string(json_object_get(node, "value")),
                         .has_list = json_is_array(nodes),
                         .has_children = json_array_size(nodes) > 0};

    n.has_lost_name = n.key.len > 0 && !span_eq(n.key, text_of(changed, "key"));
    n.has_lost_bytes = n.has_value && !span_eq(n.value, text_of(changed, "value"));
    if (encoded != NULL) {
        n.has_value = true;
        n.has_lost_bytes = !json_is_string(encoded) ||
                           !base64_decode(&bytes, text_of(node, "value64"), BASE64_STRICT);
        n.value = n.has_lost_bytes ? SPAN("") : buf_as_span(&bytes);
    }
    describe(out, &n, depth);
    for (size_t i = 0; i < json_array_size(nodes); i++)
        describe_json(out, json_array_get(nodes, i),
                      json_array_get(json_object_get(changed, "nodes"), i), depth + 1, is_listed);
}

/* ---- the real reader ---- */

static void describe_held(struct buf *out, const struct key_node *node, size_t depth)
{
    for (; node != NULL; node = node->next) {
        describe(out, node, depth);
        describe_held(out, node->nodes, depth + 1);
    }
}

static void describe_listed(struct buf *out, struct listing *listing)
{
    for (const struct key_node *node; (node = listing_read(listing)) != NULL;)
        describe(out, node, listing->depth);
}

static void require_same(const char *reader, struct buf *got, struct buf *expected)
{
    if (span_eq(buf_as_span(got), buf_as_span(expected)))
        return;
    fprintf(stderr, "%s has\n%s\nbut the twin has\n%s\n", reader, buf_cstr(got),
            buf_cstr(expected));
    abort();
}

bool node_twin_compare(struct span text, size_t piece_bytes)
{
    SCOPED(buf) why = {0}, of_pieces = {0}, of_whole = {0}, of_event = {0}, listed = {0},
                held = {0};
    SCOPED(listing) pieces = {0}, whole = {0};
    SCOPED(event_reply) event = {0};
    bool is_json = gojson_check(text, &why);
    SCOPED(key_node_reader) reader = {.json = {.rest = text, .is_checked = is_json}};

    for (struct span rest = text; rest.len > 0;) {
        size_t bytes = num_min(piece_bytes, rest.len);

        listing_add_piece(&pieces, span_make(rest.ptr, bytes));
        describe_listed(&of_pieces, &pieces);
        rest = span_from(rest, bytes);
    }
    if (is_json && listing_begin(&whole, text))
        describe_listed(&of_whole, &whole);
    if (event_reply_read(&reader, &event)) {
        describe_held(&of_event, event.node, 0);
        describe_held(&of_event, event.prev_node, 0);
    }
    if (!is_json)
        return false;

    json_auto_t *root = parse(text), *changed = parse_without_replacements(text);

    if (root == NULL || changed == NULL)
        return false;
    describe_json(&listed, json_object_get(root, "node"), json_object_get(changed, "node"), 0,
                  true);
    require_same("the whole listing", &of_whole, &listed);
    require_same("the listing in pieces", &of_pieces, &listed);
    CP_ASSERT((pieces.place == LISTING_COMPLETE) == (listed.len > 0));

    static const char *const names[] = {"node", "prevNode"};

    for (size_t i = 0; i < CP_COUNT(names); i++)
        describe_json(&held, json_object_get(root, names[i]), json_object_get(changed, names[i]), 0,
                      false);
    if (json_object_get(root, "value64") == NULL) /* the twin does not look beside a node */
        require_same("the event", &of_event, &held);
    return true;
}
