#include "client/tree/key_node.h"

#include "base/base64.h"
#include "base/json/jsonw.h"
#include "base/mem.h"

#include <stddef.h>

enum field_kind {
    FIELD_TEXT,   /* a struct span */
    FIELD_NUMBER, /* a uint64_t */
    FIELD_SIGNED, /* an int64_t */
    FIELD_FLAG,   /* a bool */
    /* Each of these has rules of its own. */
    FIELD_KEY,
    FIELD_VALUE,
    FIELD_VALUE64,
    FIELD_NODES,
};

#define FIELD(name, kind, member)                                                                  \
    {{name, sizeof(name) - 1}, kind, offsetof(struct key_node, member)}

/* It is searched in order, so the fields that most nodes have come first. */
static const struct field {
    struct span name;
    enum field_kind kind;
    size_t offset;
} fields[] = {
    FIELD("key", FIELD_KEY, key),
    FIELD("modifiedIndex", FIELD_NUMBER, modified),
    FIELD("createdIndex", FIELD_NUMBER, created),
    FIELD("value", FIELD_VALUE, value),
    FIELD("dir", FIELD_FLAG, is_dir),
    FIELD("nodes", FIELD_NODES, nodes),
    FIELD("expiration", FIELD_TEXT, expiration),
    FIELD("ttl", FIELD_SIGNED, ttl_s),
    FIELD("mode", FIELD_TEXT, mode),
    FIELD("version", FIELD_NUMBER, version),
    FIELD("modifiedTime", FIELD_TEXT, modified_time),
    FIELD("leased", FIELD_FLAG, is_leased),
    FIELD("count", FIELD_NUMBER, count),
    FIELD("value64", FIELD_VALUE64, value),
    FIELD("action", FIELD_TEXT, action),
};

_Static_assert(CP_COUNT(fields) <= KEY_NODE_FIELDS_MAX, "the reader has a buffer for each field");

static void *place_of(struct key_node *node, const struct field *field)
{
    return (char *)node + field->offset;
}

/* ---- held nodes ---- */

/* Returns NULL unless the field has a text of its own. */
static struct span *text_of(struct key_node *node, const struct field *field)
{
    bool is_text =
        field->kind == FIELD_TEXT || field->kind == FIELD_KEY || field->kind == FIELD_VALUE;

    return is_text ? place_of(node, field) : NULL;
}

/* Copies all texts into one new block. Some of them may lie in the old one. */
static void own_texts(struct key_node *node)
{
    size_t bytes = 0;

    for (size_t i = 0; i < CP_COUNT(fields); i++) {
        const struct span *text = text_of(node, &fields[i]);

        bytes += text != NULL ? text->len + 1 : 0;
    }

    char *block = mem_alloc(bytes), *at = block;

    for (size_t i = 0; i < CP_COUNT(fields); i++) {
        struct span *text = text_of(node, &fields[i]);

        if (text == NULL)
            continue;
        if (text->len > 0)
            memcpy(at, text->ptr, text->len);
        at[text->len] = '\0';
        text->ptr = at;
        at += text->len + 1;
    }
    mem_free(node->texts);
    node->texts = block;
}

struct key_node *key_node_copy(const struct key_node *node)
{
    struct key_node *copy = mem_dup(node, sizeof(*node));

    copy->nodes = copy->next = NULL;
    copy->texts = NULL;
    own_texts(copy);
    return copy;
}

void key_node_set_value(struct key_node *node, struct span bytes)
{
    node->value = bytes;
    node->has_value = true;
    node->has_lost_bytes = false;
    own_texts(node);
}

/* The recursion is limited by KEY_NODE_LEVELS_MAX. */
void key_node_free(struct key_node *node)
{
    while (node != NULL) {
        struct key_node *next = node->next;

        key_node_free(node->nodes);
        mem_free(node->texts);
        mem_free(node);
        node = next;
    }
}

bool key_node_is_binary(const struct key_node *node)
{
    return !jsonw_is_utf8(node->value) || span_contains(node->value, SPAN("\0")) ||
           span_contains(node->value, SPAN("\xef\xbf\xbd"));
}

/* ---- reading ---- */

void key_node_reader_fini(struct key_node_reader *r)
{
    gojson_cursor_fini(&r->json);
    for (size_t i = 0; i < CP_COUNT(fields); i++)
        buf_fini(&r->texts[i]);
    buf_fini(&r->bytes);
}

static const struct field *find_field(struct span name)
{
    for (const struct field *field = fields; field < fields + CP_COUNT(fields); field++) {
        if (span_eq(name, field->name))
            return field;
    }
    return NULL;
}

static struct gojson_string read_text(struct key_node_reader *r, const struct field *field)
{
    return gojson_cursor_string(&r->json, &r->texts[field - fields]);
}

static void read_key(struct key_node_reader *r, const struct field *field, struct key_node *node)
{
    struct gojson_string key = read_text(r, field);

    node->key = key.bytes;
    node->has_lost_name = key.has_replacement;
}

static void read_value(struct key_node_reader *r, const struct field *field, struct key_node *node)
{
    struct gojson_string value = read_text(r, field);

    if (node->has_value64)
        return;
    node->value = value.bytes;
    node->has_value = value.exists;
    node->has_lost_bytes = value.has_replacement && !r->accepts_replacements;
}

/* The client's own JSON has a null here for a value that it could not get. */
static void read_value64(struct key_node_reader *r, const struct field *field,
                         struct key_node *node)
{
    struct gojson_string encoded = read_text(r, field);

    buf_clear(&r->bytes);
    node->has_value = node->has_value64 = true;
    node->has_lost_bytes =
        !encoded.exists || !base64_decode(&r->bytes, encoded.bytes, BASE64_STRICT);
    node->value = node->has_lost_bytes ? SPAN("") : buf_as_span(&r->bytes);
}

/* Returns true if the cursor is now before a child. */
static bool enter_nodes(struct gojson_cursor *json, struct key_node *node)
{
    if (!gojson_cursor_take(json, '[')) {
        (void)gojson_cursor_raw(json);
        return false;
    }
    node->has_list = true;
    if (gojson_cursor_take(json, ']'))
        return false;
    node->has_children = true;
    return true;
}

bool key_node_read_tail(struct key_node_reader *r, struct key_node *node)
{
    struct gojson_cursor *json = &r->json;

    for (struct span name; gojson_cursor_next_member(json, &name);) {
        const struct field *field = find_field(name);

        if (field == NULL) {
            (void)gojson_cursor_raw(json);
            continue;
        }

        void *place = place_of(node, field);

        switch (field->kind) {
        case FIELD_TEXT:
            *(struct span *)place = read_text(r, field).bytes;
            break;
        case FIELD_NUMBER:
            *(uint64_t *)place = gojson_cursor_u64(json);
            break;
        case FIELD_SIGNED:
            *(int64_t *)place = gojson_cursor_i64(json);
            break;
        case FIELD_FLAG:
            *(bool *)place = span_eq(gojson_cursor_raw(json), SPAN("true"));
            break;
        case FIELD_KEY:
            read_key(r, field, node);
            break;
        case FIELD_VALUE:
            read_value(r, field, node);
            break;
        case FIELD_VALUE64:
            read_value64(r, field, node);
            break;
        case FIELD_NODES:
            if (enter_nodes(json, node))
                return true;
            break;
        }
    }
    return false;
}

static bool matches(const struct key_filter *filter, struct span key)
{
    return filter->patterns.count == 0 ||
           (key.len > filter->top_bytes &&
            path_patterns_match(filter->patterns, span_from(key, filter->top_bytes)));
}

void key_node_read_head(struct key_node_reader *r, struct key_node *out)
{
    *out = (struct key_node){0};
    CP_ASSERT(gojson_cursor_take(&r->json, '{'));
    (void)key_node_read_tail(r, out);
    out->is_filtered = !matches(&r->filter, out->key);
}

static struct key_node *read_held(struct key_node_reader *r, size_t level);

/* Appends the rest of an array to the list that has this `end`, and returns its new end. */
static struct key_node **read_items(struct key_node_reader *r, struct key_node **end, size_t level)
{
    while (gojson_cursor_next_item(&r->json)) {
        struct key_node *node = read_held(r, level);

        if (node == NULL || (node->is_filtered && node->nodes == NULL)) {
            key_node_free(node);
        } else {
            *end = node;
            end = &node->next;
        }
    }
    return end;
}

static struct key_node *read_held(struct key_node_reader *r, size_t level)
{
    if (gojson_cursor_peek(&r->json) != '{') {
        (void)gojson_cursor_raw(&r->json);
        return NULL;
    }
    if (level > KEY_NODE_LEVELS_MAX) {
        r->is_too_deep = true;
        gojson_cursor_stop(&r->json, GOJSON_CURSOR_MALFORMED);
        return NULL;
    }

    struct key_node *node = mem_alloc(sizeof(*node)), **end = &node->nodes;

    key_node_read_head(r, node);
    own_texts(node);
    for (bool is_in_list = node->has_children; is_in_list; own_texts(node)) {
        end = read_items(r, end, level + 1);
        is_in_list = key_node_read_tail(r, node);
    }
    return node;
}

struct key_node *key_node_read_held(struct key_node_reader *r)
{
    return read_held(r, 1);
}

struct key_node *key_node_read_siblings(struct key_node_reader *r)
{
    struct key_node *first = NULL;

    (void)read_items(r, &first, 1);
    return first;
}
