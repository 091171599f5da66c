#include "client/tree/event_reply.h"

#include "base/base64.h"
#include "base/mem.h"

static void read_text(struct gojson_cursor *json, struct buf *out)
{
    SCOPED(buf) scratch = {0};

    buf_clear(out);
    buf_span(out, gojson_cursor_string(json, &scratch).bytes);
}

static void read_node(struct key_node_reader *r, struct key_node **node)
{
    key_node_free(*node);
    *node = key_node_read_held(r);
}

/* Returns false, and reads nothing, if the key history has no such member. */
static bool read_history(struct gojson_cursor *json, struct span name, struct event_history *out)
{
    if (span_eq(name, SPAN("time"))) {
        read_text(json, &out->time);
    } else if (span_eq(name, SPAN("user"))) {
        read_text(json, &out->user);
    } else if (span_eq(name, SPAN("message"))) {
        read_text(json, &out->message);
    } else if (span_eq(name, SPAN("txn"))) {
        out->txn = gojson_cursor_u64(json);
    } else if (span_eq(name, SPAN("last"))) {
        out->last = gojson_cursor_u64(json);
    } else if (span_eq(name, SPAN("count"))) {
        out->count = gojson_cursor_u64(json);
        out->has_count = true;
    } else {
        return false;
    }
    return true;
}

/* A transaction and the state of a watch have the exact bytes beside the node. */
static void restore_value(struct key_node *node, struct span value64)
{
    SCOPED(buf) bytes = {0};

    if (node != NULL && node->has_lost_bytes && value64.len > 0 &&
        base64_decode(&bytes, value64, BASE64_STRICT))
        key_node_set_value(node, buf_as_span(&bytes));
}

bool event_reply_read(struct key_node_reader *r, struct event_reply *out)
{
    struct gojson_cursor *json = &r->json;
    SCOPED(buf) scratch = {0};
    struct span value64 = {0};

    *out = (struct event_reply){0};
    if (!gojson_cursor_take(json, '{'))
        return false;
    for (struct span name; gojson_cursor_next_member(json, &name);) {
        out->is_error = out->is_error || span_eq(name, SPAN("errorCode"));
        if (span_eq(name, SPAN("action")))
            read_text(json, &out->action_text);
        else if (span_eq(name, SPAN("node")))
            read_node(r, &out->node);
        else if (span_eq(name, SPAN("prevNode")))
            read_node(r, &out->prev_node);
        else if (span_eq(name, SPAN("value64")))
            value64 = gojson_cursor_string(json, &scratch).bytes;
        else if (span_eq(name, SPAN("index")))
            out->line_index = gojson_cursor_u64(json);
        else if (!read_history(json, name, &out->history))
            (void)gojson_cursor_raw(json);
    }
    if (json->state != GOJSON_CURSOR_GOOD) {
        event_reply_fini(out);
        return false;
    }
    out->action = buf_cstr(&out->action_text);
    restore_value(out->node, value64);
    return true;
}

void event_reply_set_action(struct event_reply *e, struct span action)
{
    buf_clear(&e->action_text);
    buf_span(&e->action_text, action);
    e->action = buf_cstr(&e->action_text);
}

bool event_reply_removes(const struct event_reply *e)
{
    return strcmp(e->action, "delete") == 0 || strcmp(e->action, "compareAndDelete") == 0 ||
           strcmp(e->action, "expire") == 0;
}

void event_reply_fini(struct event_reply *e)
{
    key_node_free(e->node);
    key_node_free(e->prev_node);
    buf_fini(&e->history.time);
    buf_fini(&e->history.user);
    buf_fini(&e->history.message);
    buf_fini(&e->history.reason);
    buf_fini(&e->action_text);
    *e = (struct event_reply){0};
}

/* ---- lists ---- */

static bool read_items(struct key_node_reader *r, struct event_array *list)
{
    while (gojson_cursor_next_item(&r->json)) {
        struct event_reply event;

        if (!event_reply_read(r, &event) || event.node == NULL) {
            event_reply_fini(&event);
            return false;
        }
        event_array_insert(list, list->count, event);
    }
    return true;
}

bool event_array_read(struct key_node_reader *r, const char *name, struct event_array *list)
{
    struct gojson_cursor *json = &r->json;

    if (!gojson_cursor_take(json, '{'))
        return false;
    for (struct span member; gojson_cursor_next_member(json, &member);) {
        if (!span_eq(member, span_of(name)) || !gojson_cursor_take(json, '['))
            (void)gojson_cursor_raw(json);
        else if (!read_items(r, list))
            return false;
    }
    return json->state == GOJSON_CURSOR_GOOD;
}

void event_array_insert(struct event_array *list, size_t at, struct event_reply event)
{
    list->items = mem_grow(list->items, list->count, sizeof(event));
    memmove(list->items + at + 1, list->items + at, (list->count - at) * sizeof(event));
    list->items[at] = event;
    list->count++;
}

void event_array_truncate(struct event_array *list, size_t count)
{
    while (list->count > count)
        event_reply_fini(&list->items[--list->count]);
}

void event_array_fini(struct event_array *list)
{
    event_array_truncate(list, 0);
    mem_free(list->items);
    *list = (struct event_array){0};
}
