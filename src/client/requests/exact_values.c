#include "client/requests/exact_values.h"

#include "base/num.h"
#include "base/proto/v2.h"
#include "client/requests/key_request.h"
#include "client/terminal/preview.h"

#include <errno.h>
#include <stdio.h>

/* Reads the key of `node` with this query, as it was at `index`, or as it is now if that
 * is 0. Returns -ENODATA if the server has no such value, or another error with `f` set. */
static int read_key(struct session *s, const struct key_node *node, struct key_query query,
                    uint64_t index, struct http_reply *reply, struct fail *f)
{
    struct time_limit limit = s->client.limit;
    struct key_request r = {
        .base.limit = &limit, .key = node->key.ptr, .key_bytes = node->key.len, .query = query};
    SCOPED(buf) at = {0};

    if (!opts_get(s->global, "total-timeout")->set) /* only the default starts again for each */
        limit.end_ns = 0;
    if (index > 0)
        buf_u64(&at, index);
    r.query.at = buf_as_span(&at);
    r.query.has_min_index = true;
    r.query.min_index = (int64_t)node->modified;

    int rc = key_request_exchange(&s->client, &r, reply, f);

    if (rc == 0)
        rc = reply_check(reply, f);
    if (rc == 0)
        return 0;
    return rc == -ENOTSUP || f->code == V2_KEY_NOT_FOUND || f->code == V2_NOT_FILE ||
                   f->code == V2_NOT_DIR || f->code == V2_EVENT_INDEX_CLEARED
               ? -ENODATA
               : rc;
}

/* etcd ignores raw, and sends no ETag. */
static int restore_from_key(struct session *s, struct key_node *node, struct fail *f)
{
    SCOPED(http_reply) reply = {0};
    uint64_t modified;
    int rc = read_key(s, node, (struct key_query){.is_raw = true}, 0, &reply, f);

    if (rc != 0)
        return rc;
    if (!reply_etag_index(&reply, &modified) || modified != node->modified)
        return -ENODATA;
    key_node_set_value(node, buf_as_span(&reply.body));
    return 0;
}

/* A raw value of the past has no ETag, so another read must show that it is the right one. */
static int restore_from_history(struct session *s, struct key_node *node, uint64_t index,
                                struct fail *f)
{
    SCOPED(http_reply) listed = {0}, raw = {0};
    SCOPED(event_reply) past = {0};
    int rc = read_key(s, node, (struct key_query){.omits_values = true}, index, &listed, f);

    if (rc != 0 || (rc = reply_event(&listed, &past, f)) != 0)
        return rc;
    if (past.node->modified != node->modified)
        return -ENODATA;
    if ((rc = read_key(s, node, (struct key_query){.is_raw = true}, index, &raw, f)) == 0)
        key_node_set_value(node, buf_as_span(&raw.body));
    return rc;
}

/* The key had this value at `index`. Sets `f` only for an error, which is -ENODATA if the server no
 * longer has the value. */
static int restore(struct session *s, struct key_node *node, uint64_t index, struct fail *f)
{
    if (node == NULL || !node->has_lost_bytes)
        return 0;

    SCOPED(fail) own = {0};
    uint64_t modified = node->modified;
    int rc = modified > 0 ? restore_from_key(s, node, &own) : -ENODATA;

    if (rc == -ENODATA && modified > 0)
        rc = restore_from_history(s, node, num_max(index, modified), &own);
    if (rc == -ENODATA) {
        fail_clear(&own);
        buf_lit(&own.text, "the value of ");
        preview_text(&own.text, node->key);
        buf_lit(&own.text, " is not UTF-8, and its bytes cannot be read: it has changed since, or "
                           "the server is etcd");
    }
    if (rc != 0) {
        fail_fini(f);
        *f = own;
        own = (struct fail){0};
    }
    return rc;
}

static void restore_or_warn(struct session *s, struct key_node *node, uint64_t index)
{
    SCOPED(buf) key = {0};
    SCOPED(fail) f = {0};

    if (restore(s, node, index, &f) == 0)
        return;
    preview_text(&key, node->key);
    fprintf(stderr,
            "Warning: a value of %s is left out, because it is not UTF-8, and its bytes could not "
            "be read.\n",
            buf_cstr(&key));
}

static void restore_old_value(struct session *s, struct event_reply *e)
{
    restore_or_warn(s, e->prev_node, num_excess(e->node->modified, 1));
}

static bool shows_old_value(const struct session *s, const struct event_reply *e)
{
    return strcmp(s->output, "simple") != 0 || strcmp(e->action, "delete") == 0;
}

/* Only JSON shows the children of a directory. KEY_NODE_LEVELS_MAX limits their depth. */
int exact_values_of_read(struct session *s, struct key_node *node, uint64_t index, struct fail *f)
{
    int rc = restore(s, node, index, f);

    if (!session_wants_json(s))
        return rc;
    for (struct key_node *child = node->nodes; child != NULL; child = child->next) {
        int child_rc = exact_values_of_read(s, child, index, f);

        if (child_rc != 0 && child_rc != -ENODATA)
            return child_rc;
        rc = child_rc != 0 ? child_rc : rc;
    }
    return rc;
}

int exact_values_take_read(struct session *s, const struct http_reply *reply,
                           struct key_filter filter, struct event_reply *out, struct fail *f)
{
    int rc = reply_event_matching(reply, filter, out, f);
    uint64_t index;

    if (rc != 0)
        return rc;
    if (!num_u64(buf_as_span(&reply->at), &index))
        index = out->index;
    return exact_values_of_read(s, out->node, index, f);
}

int exact_values_of_event(struct session *s, struct event_reply *e, struct fail *f)
{
    int rc = exact_values_of_read(s, e->node, 0, f);

    if (rc == 0 && shows_old_value(s, e))
        restore_old_value(s, e);
    return rc;
}

void exact_values_or_warn(struct session *s, struct event_reply *e, const struct span *written)
{
    if (written != NULL && e->node->has_lost_bytes)
        key_node_set_value(e->node, *written);
    restore_or_warn(s, e->node, 0);
    if (shows_old_value(s, e))
        restore_old_value(s, e);
}

bool exact_values_of_list(struct session *s, struct event_array *list)
{
    bool had_lost = false;

    for (size_t i = 0; i < list->count; i++) {
        struct event_reply *e = &list->items[i];

        had_lost = had_lost || e->node->has_lost_bytes ||
                   (e->prev_node != NULL && e->prev_node->has_lost_bytes);
        restore_or_warn(s, e->node, 0);
        restore_old_value(s, e);
    }
    return had_lost;
}
