#include "cli/history/request.h"

#include "cli/common/preview.h"

#include <inttypes.h>

enum exit_status history_begin(struct session *s, const struct opts *o)
{
    enum exit_status status = session_check_output(s);

    if (status != EXIT_FINE)
        return status;
    /* An unset variable in a script must not mean the whole store. */
    if (o->args_count != 1 || o->args[0][0] == '\0')
        return session_fail_text("give one key", EXIT_ARGUMENTS);
    return session_open(s, true);
}

json_t *history_ask(struct session *s, struct key_request *r, struct fail *f)
{
    struct http_reply reply = {0};
    json_t *root = NULL;

    r->route = "/v2/history";
    session_start_clock(s);
    if (key_request_exchange(s, r, &reply, f) == 0) {
        if (reply.status == 404 && !span_starts(buf_as_span(&reply.body), SPAN("{")))
            buf_lit(&f->text, "the server has no history: it is etcd, or a copse that is too old");
        else if (reply_check(&reply, f) != 0 || reply_json(&reply, &root, f) != 0)
            root = NULL;
    }
    http_reply_fini(&reply);
    key_request_fini(r);
    return root;
}

static void add_node(struct buf *out, const json_t *node)
{
    if (node_is_dir(node))
        buf_lit(out, "(directory)");
    else if (node_is_binary(node))
        buf_lit(out, "(binary)");
    else
        preview_value(out, node_text(node, "value"));
}

void history_describe(struct buf *out, const json_t *change)
{
    const json_t *node = json_object_get(change, "node");
    const json_t *before = json_object_get(change, "prevNode");
    uint64_t count = node_number(change, "count");

    preview_text(out, node_text(node, "key"));
    buf_char(out, ' ');
    if (json_object_get(change, "count") != NULL) {
        buf_printf(out, "(%" PRIu64 " key%s)", count, count == 1 ? "" : "s");
    } else if (!node_is_dir(node) && json_object_get(node, "value") == NULL) {
        add_node(out, before);
    } else {
        if (before != NULL) {
            add_node(out, before);
            buf_lit(out, " -> ");
        }
        add_node(out, node);
    }
    buf_char(out, '\n');
}
