/* What one pull says of itself: see report.h. */
#include "cli/pull/report.h"

#include "base/json/jsonw.h"
#include "base/proto/v2.h"
#include "cli/common/fence.h"
#include "cli/common/key_request.h"
#include "cli/common/transaction.h"
#include "cli/pull/source.h"

#include <inttypes.h>

static bool is_stored(struct session *s, const char *key, struct span text, struct span last)
{
    struct key_request request = {.method = "GET", .key = key};
    struct event_reply reply;
    struct fail f = {0};
    bool empty, stored;

    if (last.len > 0 && !span_eq(text, last))
        return false;
    pair_bool(&request.query, "quorum", true);
    if (key_request_send(s, &request, &reply, &empty, &f) == 0) {
        stored = span_eq(node_text(reply.node, "value"), text);
        event_reply_fini(&reply);
    } else {
        stored = f.code == V2_UNAUTHORIZED && last.len > 0; /* the right to write is enough */
    }
    key_request_fini(&request);
    fail_fini(&f);
    return stored;
}

static int set_value(struct session *s, const char *key, const char *value, struct fail *f)
{
    struct key_request request = {.method = "PUT", .key = key, .has_form = true};
    struct event_reply reply;
    bool empty;
    int rc;

    if (fence_is_set()) {
        json_t *set = json_pack("{ssssss}", "action", "set", "key", key, "value", value);

        rc = transaction_send_one(s, NULL, set, &reply, f);
    } else {
        pair_value(&request.form, span_of(value));
        rc = key_request_send(s, &request, &reply, &empty, f);
    }
    if (rc == 0)
        event_reply_fini(&reply);
    key_request_fini(&request);
    return rc;
}

int report_store(struct session *s, const char *key, const struct report *report, struct buf *last,
                 struct err *e)
{
    struct buf text = {0};
    struct fail f = {0};
    int rc = 0;

    buf_lit(&text, "{\"key\":");
    jsonw_str(&text, span_of(report->key));
    buf_printf(&text, ",\"index\":%" PRIu64 ",\"error\":", report->index);
    jsonw_str(&text, span_of(report->error));
    buf_char(&text, '}');
    if (!is_stored(s, key, buf_as_span(&text), buf_as_span(last)) &&
        set_value(s, key, buf_cstr(&text), &f) != 0) {
        source_explain(&f, e);
        rc = err_wrap(e, "write the report %s", key);
        buf_clear(&text);
    }
    buf_fini(last);
    *last = text;
    fail_fini(&f);
    return rc;
}
