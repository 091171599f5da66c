/* One push: read the tree, plan, send; again if the tree has changed or the response was lost. */
#include "base/clock.h"
#include "base/err.h"
#include "base/hash.h"
#include "base/num.h"
#include "base/proto/v2.h"
#include "cli/common/preview.h"
#include "cli/common/transaction.h"
#include "cli/push/commands.h"
#include "cli/push/plan.h"
#include "cli/push/source_tree.h"

#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <unistd.h>

#define RETRIES           5
#define CONFLICT_PAUSE_MS 20 /* at most, at first; it doubles */
#define ELECTION_PAUSE_MS 1000

struct push {
    struct session *session;
    const struct tree_input *wanted;
    bool deletes, dry_run;
    bool may_be_written; /* a transaction got no clear response */

    /* Of the last attempt. */
    enum { RETRY_NEVER, RETRY_CONFLICT, RETRY_OUTAGE } retry;
    struct fail fail;
    struct push_counts counts;
    uint64_t index;
    bool makes_directory;
};

/* Error 101 also comes when the lock of COPSE_FENCE is lost. */
static bool is_conflict(const struct push *p, const struct http_reply *reply)
{
    struct span key = push_key(p->wanted);
    struct buf cause = {0};

    reply_reason(reply, &cause);

    bool names_key = span_starts(buf_as_span(&cause), key) &&
                     span_starts(span_from(buf_as_span(&cause), key.len), SPAN(" ["));

    buf_fini(&cause);
    return names_key;
}

static void judge_refusal(struct push *p, const struct http_reply *reply)
{
    const struct client *c = &p->session->client;
    struct fail *f = &p->fail;

    if (f->code == V2_TEST_FAILED && is_conflict(p, reply)) {
        p->retry = RETRY_CONFLICT;
        fail_clear(f);
        preview_text(&f->text, push_key(p->wanted));
        buf_lit(&f->text, " keeps changing; move keys that others write out of it");
    } else if (f->code == V2_INVALID_FIELD && strstr(buf_cstr(&f->text), "treeIndex") != NULL) {
        fail_clear(f);
        buf_printf(&f->text, "the member at %s is too old for push; upgrade it",
                   c->endpoints.items[c->pinned].text);
    } else if (f->code == V2_NOT_SUPPORTED) {
        buf_lit(&f->text, "; that member is too old for push, or cannot be reached");
    } else if (f->sent || f->connection || reply->status == 503) {
        p->retry = RETRY_OUTAGE;
        p->may_be_written = p->may_be_written || f->sent;
    }
}

static enum exit_status send_plan(struct push *p, const struct push_plan *plan)
{
    struct http_reply reply = {0};
    int rc = transaction_send(p->session, plan->transaction, &reply, &p->fail);

    if (rc == 0)
        rc = reply_check(&reply, &p->fail);
    if (rc == 0 && !num_u64(buf_as_span(&reply.etcd_index), &p->index)) {
        rc = reply_invalid_json(&p->fail);
        p->fail.sent = true;
    }
    if (rc != 0)
        judge_refusal(p, &reply);
    http_reply_fini(&reply);
    return rc == 0 ? EXIT_FINE : rc == ERR_USAGE ? EXIT_ARGUMENTS : EXIT_SERVER;
}

static enum exit_status push_onto(struct push *p, const struct fetched_tree *present)
{
    enum exit_status status = EXIT_FINE;
    struct push_plan plan;

    p->index = present->index;
    if (!push_plan_make(&plan, p->wanted, present, p->deletes)) {
        buf_span(&p->fail.text, buf_as_span(&plan.error));
        status = EXIT_ARGUMENTS;
    } else if (p->dry_run) {
        fputs(buf_cstr(&plan.preview), stdout);
    } else if (plan.transaction != NULL) {
        p->counts = plan.counts;
        p->makes_directory = present->count == 0 && p->wanted->entries[0].kind == TREE_DIR;
        status = send_plan(p, &plan);
    } else if (!p->may_be_written) { /* otherwise the attempt before has succeeded */
        p->counts = plan.counts;
    }
    if (status == EXIT_FINE)
        fputs(buf_cstr(&plan.warnings), stderr);
    push_plan_fini(&plan);
    return status;
}

static enum exit_status attempt(struct push *p)
{
    struct fetched_tree present = {0};
    int rc = fetch_tree_exact(&p->session->client, push_key(p->wanted), NULL, &present, &p->fail);
    enum exit_status status = EXIT_SERVER;

    if (rc == 0 || p->fail.code == V2_KEY_NOT_FOUND) {
        fail_clear(&p->fail);
        p->retry = RETRY_NEVER;
        status = push_onto(p, &present);
    } else if (p->retry == RETRY_NEVER && p->fail.connection) {
        status = EXIT_CONNECTION;
    }
    fetched_tree_fini(&present);
    return status;
}

/* Says nothing if the server cannot tell. */
static void suggest_history(const struct push *p)
{
    struct buf path = {0}, key = {0};
    struct http_reply reply = {0};
    struct fail f = {0};
    json_t *root = NULL;

    preview_text(&key, push_key(p->wanted));
    buf_lit(&path, "/v2/history");
    buf_span(&path, push_key(p->wanted));

    const struct client_request r = {
        .method = "GET", .path = buf_as_span(&path), .query = "limit=1"};

    if (client_do(&p->session->client, &r, &reply, &f) == 0 && reply_json(&reply, &root, &f) == 0 &&
        (reply.status == 200 || node_number(root, "errorCode") == V2_NO_HISTORY) &&
        json_array_size(json_object_get(root, "rules")) == 0)
        fprintf(stderr, "To be able to undo later pushes: %s history --keep 90d %s\n",
                p->session->program, buf_cstr(&key));
    json_decref(root);
    http_reply_fini(&reply);
    fail_fini(&f);
    buf_fini(&path);
    buf_fini(&key);
}

static void report_success(const struct push *p)
{
    const struct push_counts *n = &p->counts;

    printf(session_wants_json(p->session)
               ? "{\"written\":%zu,\"deleted\":%zu,\"unchanged\":%zu,\"index\":%" PRIu64 "}\n"
               : "%zu written, %zu deleted, %zu unchanged, index %" PRIu64 "\n",
           n->written, n->deleted, n->unchanged, p->index);
    if (p->makes_directory && isatty(STDERR_FILENO))
        suggest_history(p);
}

static enum exit_status report_failure(struct push *p, enum exit_status status)
{
    struct buf *text = &p->fail.text;

    while (text->len > 0 && text->ptr[text->len - 1] == '\n')
        text->len--;
    buf_printf(text, p->may_be_written
                         ? "; the outcome is unknown: all or nothing was written. Push again"
                         : "; nothing was written");
    if (status == EXIT_ARGUMENTS && !p->may_be_written)
        return session_fail_bare(&p->fail);
    return session_fail(&p->fail, p->may_be_written ? EXIT_SERVER : status);
}

static bool may_retry(const struct push *p)
{
    const struct client *c = &p->session->client;

    return p->retry != RETRY_NEVER &&
           (!c->has_deadline || clock_mono_ns(&clock_system) < c->deadline_ns);
}

static enum exit_status push_with_retries(struct push *p)
{
    enum exit_status status = fetch_tree_open(p->session);

    if (status != EXIT_FINE)
        return status;
    if (opts_get(p->session->global, "total-timeout")->set) /* a large tree outlasts the default */
        session_start_clock(p->session);
    status = attempt(p);
    for (unsigned i = 0; i < RETRIES && may_retry(p); i++) {
        int pause_ms = (int)(rand_u64() % ((unsigned)CONFLICT_PAUSE_MS << i));

        (void)poll(NULL, 0, p->retry == RETRY_OUTAGE && i > 0 ? ELECTION_PAUSE_MS : pause_ms);
        status = attempt(p);
    }
    if (status != EXIT_FINE)
        return report_failure(p, status);
    if (!p->dry_run)
        report_success(p);
    return EXIT_FINE;
}

enum exit_status push_run(struct session *s, const struct opts *o)
{
    struct source_tree source;
    struct push p = {.session = s,
                     .wanted = &source.input,
                     .deletes = opts_flag(o, "delete"),
                     .dry_run = opts_flag(o, "dry-run")};
    enum exit_status status;

    if (o->args_count != 2)
        return session_refuse("push takes a source and a key, such as: copse push web.yaml /web");
    if (session_check_output(s) != EXIT_FINE)
        return EXIT_ARGUMENTS;
    if (p.dry_run && session_wants_json(s))
        return session_refuse("--dry-run prints lines for people; omit -o json");
    if (source_tree_read(&source, o)) {
        fputs(buf_cstr(&source.warnings), stderr);
        status = push_with_retries(&p);
    } else {
        buf_span(&p.fail.text, buf_as_span(&source.error));
        status = report_failure(&p, EXIT_ARGUMENTS);
    }
    fail_fini(&p.fail);
    source_tree_fini(&source);
    return status;
}
