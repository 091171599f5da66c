#include "cli/keys/closed_values.h"

#include "base/json/jsonw.h"
#include "base/proto/key_mode.h"
#include "base/proto/v2.h"
#include "client/requests/fetch_tree.h"
#include "client/requests/key_request.h"
#include "client/servers/reply.h"
#include "client/terminal/preview.h"

#include <errno.h>
#include <inttypes.h>

static bool shows_closed(const struct session *s, const struct opts *o)
{
    return session_is_etcdctl(s) || opts_flag(o, "show-closed");
}

void closed_values_hide_removed(const struct session *s, const struct opts *o,
                                struct event_reply *removal)
{
    SCOPED(buf) size = {0};

    if (!removal->was_closed || removal->prev_node == NULL || removal->prev_node->has_lost_bytes ||
        shows_closed(s, o) || session_wants_json(s))
        return;
    preview_size(&size, removal->prev_node->value);
    key_node_set_value(removal->prev_node, buf_as_span(&size));
}

/* `comparison` is "[ASKED != FOUND]", of values or of indexes. The server has changed a text that
 * is not UTF-8, so that cannot be recognized. */
static bool shows_stored_value(struct span comparison, struct span asked)
{
    SCOPED(buf) start = {0};

    buf_char(&start, '[');
    buf_span(&start, asked);
    buf_lit(&start, " != ");
    if (!jsonw_is_utf8(asked))
        return span_starts(comparison, SPAN("["));
    return span_starts(comparison, buf_as_span(&start)) && comparison.len > start.len + strlen("]");
}

/* Reads `key` as it was at `index`, because other writers may have changed or removed it since. If
 * the member lacks that past, the present must do. Returns -ENOTSUP if etcd has no such key. */
static int read_compared(struct session *s, const char *key, uint64_t index,
                         struct event_reply *out)
{
    SCOPED(buf) at = {0};
    SCOPED(http_reply) reply = {0};
    SCOPED(fail) f = {0}, unread = {0};
    struct key_request r = {.base = {.is_fresh = true, .is_for_one_member = true},
                            .key = key,
                            .query = {.has_depth = true,
                                      .has_exact_values = true,
                                      .facts = KEY_FACTS_MODE,
                                      .has_min_index = true,
                                      .min_index = (int64_t)index}};

    buf_u64(&at, index);
    r.query.at = buf_as_span(&at);

    int rc = key_request_exchange(&s->client, &r, &reply, &f);

    if (rc == -ENOTSUP && reply.status != 200 && reply.etcd_index.len > 0)
        return rc;
    if (rc == 0 || rc == -ENOTSUP) /* a server that ignores `at` has sent the present */
        return reply_event(&reply, out, &unread);
    r.query.at = SPAN("");
    return f.code != 0 ? key_request_send(s, &r, out, NULL, &unread) : rc;
}

void closed_values_hide_compared(struct session *s, const struct opts *o, const char *key,
                                 struct span asked, struct fail *f)
{
    if (f->code != V2_TEST_FAILED || shows_closed(s, o))
        return;

    SCOPED(buf) clean = {0};
    SCOPED(event_reply) stored = {0};

    fetch_tree_clean_key(key, &clean);

    /* The error of a transaction begins with the key. */
    struct span cause = buf_as_span(&f->reason);
    size_t key_bytes = reply_names_condition(f, buf_as_span(&clean)) ? clean.len + 1 : 0;

    if (!shows_stored_value(span_from(cause, key_bytes), asked))
        return;

    /* etcd has no modes. After any other failure, the key may be closed. */
    int rc = read_compared(s, buf_cstr(&clean), f->index, &stored);

    if (rc == -ENOTSUP || (rc == 0 && (tree_node_of(stored.node).mode & KEY_CLOSED_TO_OTHERS) == 0))
        return;
    buf_clear(&f->text);
    buf_printf(&f->text, "%d: Compare failed (%.*s[", f->code, (int)key_bytes, cause.ptr);
    preview_size(&f->text, asked);
    buf_lit(&f->text, " != ");
    if (rc == 0)
        preview_size(&f->text, stored.node->value);
    else
        buf_lit(&f->text, "(hidden)");
    buf_lit(&f->text, "])");
    f->index_at = f->text.len;
    buf_printf(&f->text, " [%" PRIu64 "]", f->index);
    buf_printf(&f->advice, "The key %s closed; --show-closed shows the values.\n",
               rc == 0 ? "is" : "may be");
}
