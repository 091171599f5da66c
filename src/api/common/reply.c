/* reply: an outcome as a reply, in one place. */
#include "api/accounts/accounts.h"
#include "api/members/new_token.h"
#include "api/common/roll.h"
#include "api/route.h"

#include "base/json/jsonw.h"
#include "base/log.h"
#include "base/mem.h"
#include "data/codec/render.h"

void api_reply_fini(struct api_reply *r)
{
    buf_fini(&r->location);
    buf_fini(&r->body);
    event_unref(r->event);
    for (unsigned i = 0; i < r->n_results; i++)
        event_unref(r->results[i]);
    mem_free(r->results);
    *r = (struct api_reply){0};
}

void api_fixed(struct api_reply *out, int status, enum api_type type, struct span text)
{
    out->status = status;
    out->type = type;
    out->fixed = text;
}

void api_not_allowed(struct api_reply *out, const char *allow)
{
    api_fixed(out, 405, API_TYPE_TEXT_NOSNIFF, SPAN("Method Not Allowed\n"));
    out->allow = allow;
}

void api_message(struct api_reply *out, int status, struct span text)
{
    out->status = status;
    out->type = API_TYPE_JSON;
    buf_lit(&out->body, "{\"message\":");
    jsonw_str(&out->body, text);
    buf_char(&out->body, '}');
}

/* Other methods are asked for first by browsers, and --cors answers that. */
bool api_refuse_foreign(const struct api_call *call, struct api_result *out)
{
    bool refused = call->rq->foreign && call->rq->method == V2_M_POST;
    if (refused)
        api_message(&out->reply, 403,
                    SPAN("a web page of another origin may not write here: allow it with --cors"));
    return refused;
}

void api_error(struct api_reply *out, enum v2_code code, struct span cause, uint64_t index)
{
    out->status = v2_status(code);
    out->type = API_TYPE_JSON;
    out->cluster_id = true;
    out->has_etcd_index = true;
    out->etcd_index = index;
    render_error(&out->body, code, cause, index);
}

static void success(struct api_reply *out, int status, uint64_t etcd_index, uint64_t raft_index,
                    uint64_t raft_term)
{
    out->status = status;
    out->type = API_TYPE_JSON;
    out->cluster_id = true;
    out->has_etcd_index = out->has_raft = true;
    out->etcd_index = etcd_index;
    out->raft_index = raft_index;
    out->raft_term = raft_term;
}

static bool created(const struct event *e)
{
    return e->action == V2_CREATE || (e->action == V2_SET && !e->replaced);
}

/* noValueOnSuccess has no say in these. */
static bool always_whole(enum v2_action action)
{
    return action == V2_DELETE || action == V2_COMPARE_AND_DELETE;
}

/* What no member can read would end them all, at each start again: it must not reach the log. */
static bool is_readable(const struct blob *command)
{
    struct command c;
    struct err e;
    if (command_decode(blob_span(command), &c, &e) == 0)
        return true;
    log_error("request.unreadable", LOG_U("kind", command_kind(command)), LOG_S("error", e.text),
              LOG_S("effect", "answered with 500, nothing was written"),
              LOG_S("do", "report it as a defect of copse"));
    return false;
}

struct proposal *api_propose(struct api_result *out, const struct command *c)
{
    struct blob *command = command_encode(c);
    if (!is_readable(command)) {
        blob_unref(command);
        api_message(&out->reply, 500, SPAN("Internal Server Error"));
        out->outcome = API_REPLY;
        return NULL;
    }
    out->proposal = mem_zalloc(sizeof *out->proposal);
    out->proposal->command = command;
    out->proposal->kind = (int)c->kind;
    out->outcome = API_PROPOSE;
    return out->proposal;
}

/* What the engine has refused or given up. */
static void refusal(const struct proposal *done, struct api_reply *out)
{
    /* what consensus refused says nothing of the tree */
    bool of_tree = done->code != V2_RAFT_INTERNAL && done->code != V2_LEADER_ELECT;
    api_error(out, done->code, buf_as_span(&done->cause), of_tree ? done->etcd_index : 0);
}

static void key_reply(struct proposal *done, bool no_value, struct api_reply *out)
{
    if (done->code != V2_OK) {
        refusal(done, out);
        return;
    }
    struct event *e = done->event;
    CP_ASSERT(e != NULL);
    done->event = NULL;
    success(out, created(e) ? 201 : 200, done->etcd_index, done->raft_index, done->raft_term);
    out->has_etag = (done->shape & SHAPE_ETAG) != 0;
    out->etag = e->index;
    if ((done->shape & SHAPE_NO_BODY) != 0) {
        out->type = API_TYPE_NONE;
    } else if ((done->shape & SHAPE_SUM) != 0) {
        out->type = API_TYPE_VALUE;
        buf_i64(&out->body, done->sum);
    } else if (no_value && !always_whole(e->action)) {
        render_action(&out->body, e->action);
    } else {
        out->event = e;
        return;
    }
    out->results = mem_dup(&e, sizeof(struct event *));
    out->n_results = 1;
}

static void txn_reply(struct proposal *done, struct api_reply *out)
{
    if (done->code != V2_OK) {
        refusal(done, out);
        return;
    }
    success(out, 200, done->etcd_index, done->raft_index, done->raft_term);
    txn_render(&out->body, done);
    out->changed = true;
    out->results = done->txn.results;
    out->n_results = done->txn.n;
    done->txn.results = NULL;
    done->txn.n = 0;
}

void api_proposal_reply(struct api *a, struct proposal **p, bool no_value, struct api_reply *out)
{
    struct proposal *done = *p;
    (void)a;
    *p = NULL;
    *out = (struct api_reply){0};
    if (done->kind == COMMAND_STORE || done->kind == COMMAND_LEASE)
        key_reply(done, no_value, out);
    else if (done->kind == COMMAND_TXN)
        txn_reply(done, out);
    else if (done->kind == COMMAND_ACCOUNT)
        accounts_reply(done, out);
    else
        member_change_reply(done, out);
    if (done->kind == COMMAND_STORE && done->judge != NULL)
        new_token_reply(done->judge, out);
    for (unsigned i = 0; i < done->txn.n; i++)
        event_unref(done->txn.results[i]);
    mem_free(done->txn.results);
    event_unref(done->event);
    blob_unref(done->command);
    blob_unref(done->member.info);
    buf_fini(&done->cause);
    mem_free(done);
}

bool api_watch_head(const struct watch_head *w, const struct watch_spec *spec,
                    struct api_reply *out)
{
    *out = (struct api_reply){0};
    if (w->code == V2_OK) {
        success(out, 200, w->etcd_index, w->raft_index, w->raft_term);
        out->live = spec->follows;
        if (spec->follows)
            out->type = spec->framed ? API_TYPE_EVENTS : API_TYPE_NDJSON;
        return true;
    }
    if (w->code != V2_EVENT_INDEX_CLEARED) {
        api_error(out, w->code, span_of(w->cause), 0);
        return false;
    }
    struct buf cause = {0};
    buf_lit(&cause, "the requested history has been cleared [");
    buf_u64(&cause, w->oldest);
    buf_char(&cause, '/');
    buf_u64(&cause, spec->after + 1);
    buf_char(&cause, ']');
    api_error(out, w->code, buf_as_span(&cause), w->etcd_index);
    buf_fini(&cause);
    return false;
}
