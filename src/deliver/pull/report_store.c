#include "deliver/pull/report_store.h"

#include "base/clock.h"
#include "base/num.h"
#include "base/proto/v2.h"
#include "cli/common/fence.h"
#include "cli/common/key_request.h"
#include "cli/common/transaction.h"
#include "deliver/report/report.h"

#define ATTEMPTS_MAX 4 /* while somebody else writes the key */
#define NO_INDEX     INT64_MAX

static bool is_mismatch(const struct fail *f)
{
    return f->code == V2_TEST_FAILED || f->code == V2_KEY_NOT_FOUND || f->code == V2_NODE_EXIST;
}

/* Takes `reply` over. */
static void note_index(struct report_store *store, struct event_reply *reply)
{
    store->index = node_number(reply->node, "modifiedIndex");
    event_reply_fini(reply);
}

static void note_write(struct report_store *store, int rc, const struct fail *f)
{
    if (rc == 0 || !is_mismatch(f))
        store->own_index = rc == 0 ? store->index : 0;
}

/* Somebody else has written `value`, which is NULL without the right to read it. One write may be
 * that of a person. The clone of a running machine even has the same writer. */
static void note_foreign_write(struct report_store *store, const struct span *value)
{
    uint64_t now_ms = clock_mono_ms(), heartbeat_ms = store->heartbeat_ms;
    bool may_be_rival = value == NULL, is_rival = false;
    struct report own, other;

    if (value != NULL && report_parse(*value, &other)) {
        CP_ASSERT(report_parse(buf_as_span(&store->text), &own));
        may_be_rival = other.heartbeat_ms > 0 && other.state != REPORT_GONE;
        is_rival = may_be_rival && other.writer != own.writer;
        heartbeat_ms = num_max(heartbeat_ms, other.heartbeat_ms);
        report_fini(&own);
        report_fini(&other);
    }

    uint64_t end_ms = may_be_rival ? now_ms + REPORT_MISSED_HEARTBEATS * heartbeat_ms : 0;

    store->rival_end_ms = is_rival || now_ms < store->suspicion_end_ms ? end_ms : 0;
    store->suspicion_end_ms = end_ms;
}

/* Appends the newest report as it is to be stored. */
static void compose(struct report_store *store, struct buf *out)
{
    struct report report;

    store->has_rival = clock_mono_ms() < store->rival_end_ms;
    if (!store->has_rival) {
        buf_span(out, buf_as_span(&store->text));
        return;
    }
    CP_ASSERT(report_parse(buf_as_span(&store->text), &report));
    report.has_two_writers = true;
    report.error = REPORT_STORE_TWO_WRITERS;
    if (report.state != REPORT_GONE && report.state != REPORT_TRYING) {
        report.blames_change = report.state == REPORT_FAILED && report.blames_change;
        report.state = REPORT_FAILED;
    }
    report_write(out, &report);
    report_fini(&report);
}

/* Sends and finishes `request`, a PUT that depends on the index that is known. */
static int put_if_unchanged(struct report_store *store, struct key_request *request, struct fail *f)
{
    struct event_reply reply;
    bool empty;

    if (store->index > 0)
        pair_number(&request->form, "prevIndex", store->index);
    else
        pair_bool(&request->form, "prevExist", false);
    if (store->heartbeat_ms > 0)
        pair_number(&request->form, "ttl", REPORT_TTL_S);

    int rc = key_request_send(store->session, request, &reply, &empty, f);

    if (rc == 0)
        note_index(store, &reply);
    note_write(store, rc, f);
    key_request_fini(request);
    return rc;
}

static int write_fenced(struct report_store *store, struct span text, struct fail *f)
{
    json_t *set =
        json_pack("{ssssss%}", "action", "set", "key", store->key, "value", text.ptr, text.len);
    json_t *condition = NULL;
    struct event_reply reply;

    if (store->heartbeat_ms > 0)
        json_object_set_new(set, "ttl", json_integer(REPORT_TTL_S));
    if (store->knowledge == REPORT_INDEX_KNOWN && store->index > 0)
        condition =
            json_pack("{sssI}", "key", store->key, "modifiedIndex", (json_int_t)store->index);
    else if (store->knowledge == REPORT_INDEX_KNOWN)
        condition = json_pack("{sssb}", "key", store->key, "exists", false);

    int rc = transaction_send_one(store->session, condition, set, &reply, f);

    if (rc == 0)
        note_index(store, &reply);
    note_write(store, rc, f);
    return rc;
}

static int write_text(struct report_store *store, struct fail *f)
{
    struct key_request request = {.method = "PUT", .key = store->key, .has_form = true};
    struct buf text = {0};

    compose(store, &text);
    if (!fence_is_set())
        pair_value(&request.form, buf_as_span(&text));

    int rc = fence_is_set() ? write_fenced(store, buf_as_span(&text), f)
                            : put_if_unchanged(store, &request, f);

    buf_fini(&text);
    return rc;
}

/* Without the right to read: a write whose condition is false gets the cause "[WANTED != INDEX]".
 */
static int learn_by_writing(struct report_store *store, struct fail *f)
{
    struct key_request request = {.method = "PUT", .key = store->key, .has_form = true};
    struct http_reply reply = {0};
    struct buf cause = {0};

    pair_number(&request.form, "prevIndex", NO_INDEX);

    int rc = key_request_exchange(store->session, &request, &reply, f);

    if (rc == 0)
        rc = reply_check(&reply, f);
    if (f->code == V2_TEST_FAILED) {
        reply_reason(&reply, &cause);

        struct span rest = buf_as_span(&cause);

        (void)span_cut(&rest, '=');
        (void)span_cut(&rest, ' ');
        if (num_u64(span_cut(&rest, ']'), &store->index))
            rc = 0;
    }
    buf_fini(&cause);
    http_reply_fini(&reply);
    key_request_fini(&request);
    return rc;
}

static bool is_foreign(const struct report_store *store, uint64_t index)
{
    return store->heartbeat_ms > 0 && store->own_index != 0 && index != store->own_index;
}

/* Finds the index of the key. `*has_text` tells whether it has the newest report, without a ttl. */
static int learn_index(struct report_store *store, bool *has_text, struct fail *f)
{
    struct key_request request = {.method = "GET", .key = store->key};
    struct event_reply reply;
    bool empty;

    pair_bool(&request.query, "quorum", true);

    int rc = key_request_send(store->session, &request, &reply, &empty, f);

    key_request_fini(&request);
    store->index = 0;
    if (rc == 0) {
        struct span value = node_text(reply.node, "value");

        *has_text =
            span_eq(value, buf_as_span(&store->text)) && json_object_get(reply.node, "ttl") == NULL;
        if (is_foreign(store, node_number(reply.node, "modifiedIndex")))
            note_foreign_write(store, &value);
        note_index(store, &reply);
    } else if (f->code == V2_UNAUTHORIZED && fence_is_set()) {
        store->knowledge = REPORT_INDEX_FORBIDDEN;
        return 0;
    } else if (f->code == V2_UNAUTHORIZED) {
        rc = learn_by_writing(store, f);
        if (rc == 0 && is_foreign(store, store->index))
            note_foreign_write(store, NULL);
    }
    if (rc != 0 && f->code != V2_KEY_NOT_FOUND)
        return rc;
    store->knowledge = REPORT_INDEX_KNOWN;
    store->own_index = 0;
    return 0;
}

/* `may_skip`: no write of this process can be under way, so an equal value is enough. */
static int store_text(struct report_store *store, bool may_skip, struct err *e)
{
    struct fail f = {0};
    int rc = 0;

    for (int i = 0; i < ATTEMPTS_MAX && (i == 0 || is_mismatch(&f)); i++) {
        bool has_text = false;

        fail_clear(&f);
        rc = store->knowledge == REPORT_INDEX_KNOWN ? 0 : learn_index(store, &has_text, &f);
        if (rc != 0)
            break;
        fail_clear(&f);
        if (!may_skip || !has_text)
            rc = write_text(store, &f);
        if (rc != 0)
            store->knowledge = REPORT_INDEX_UNKNOWN;
    }
    store->is_stored = rc == 0;
    if (rc != 0) {
        fail_explain(&f, e);
        rc = err_wrap(e, "write the report %s", store->key);
    }
    fail_fini(&f);
    return rc;
}

int report_store_put(struct report_store *store, struct span text, struct err *e)
{
    bool is_first = store->text.len == 0;

    if (store->is_stored && span_eq(text, buf_as_span(&store->text)))
        return store->heartbeat_ms > 0 ? report_store_heartbeat(store, e) : 0;
    buf_clear(&store->text);
    buf_span(&store->text, text);
    return store_text(store, is_first && store->heartbeat_ms == 0, e);
}

int report_store_heartbeat(struct report_store *store, struct err *e)
{
    struct key_request request = {.method = "PUT", .key = store->key, .has_form = true};
    struct fail f = {0};

    if (store->text.len == 0)
        return 0;
    if (!store->is_stored || (store->has_rival && clock_mono_ms() >= store->rival_end_ms))
        return store_text(store, false, e);

    /* A transaction cannot refresh. This needs no fence: it only keeps what a fenced write left. */
    pair_bool(&request.form, "refresh", true);

    int rc = put_if_unchanged(store, &request, &f);

    if (is_mismatch(&f)) {
        store->knowledge = REPORT_INDEX_UNKNOWN;
        rc = store_text(store, false, e);
    } else if (rc != 0) {
        fail_explain(&f, e);
        rc = err_wrap(e, "write the report %s", store->key);
    }
    fail_fini(&f);
    return rc;
}

void report_store_fini(struct report_store *store)
{
    buf_fini(&store->text);
}
