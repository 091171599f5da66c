/* reply: an outcome as a reply, in one place. */
#include "api/common/reply.h"

#include "base/json/jsonw.h"
#include "base/mem.h"
#include "base/memory/memory_advice.h"
#include "base/proto/limits.h"
#include "base/proto/url.h"
#include "base/voice.h"
#include "data/codec/render.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

/* A head has little room. Clients recognize a key that was cut by this length. */
#define LACKED_KEY_BYTES 128

void api_continuation_free(struct api_continuation *c)
{
    if (c != NULL && c->free != NULL)
        c->free(c);
    else
        mem_free(c);
}

void api_reply_fini(struct api_reply *r)
{
    api_continuation_free(r->continuation);
    buf_fini(&r->location);
    buf_fini(&r->headers);
    buf_fini(&r->body);
    memory_release(&r->memory);
    event_unref(r->event);
    blob_unref(r->shared);
    if (r->pieces != NULL)
        api_listing_free(r->pieces);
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

static void open_message(struct api_reply *out, int status, struct span text)
{
    out->status = status;
    out->type = API_TYPE_JSON;
    buf_lit(&out->body, "{\"message\":");
    jsonw_str(&out->body, text);
}

void api_message(struct api_reply *out, int status, struct span text)
{
    open_message(out, status, text);
    buf_char(&out->body, '}');
}

void api_message_about(struct api_reply *out, int status, const char *before, struct span subject,
                       const char *after)
{
    struct buf text = {0};
    buf_span(&text, span_of(before));
    buf_span(&text, subject);
    buf_span(&text, span_of(after));
    api_message(out, status, buf_as_span(&text));
    buf_fini(&text);
}

void api_error_open(struct api_reply *out, enum v2_code code, struct span cause, uint64_t index)
{
    out->status = v2_status(code);
    out->type = API_TYPE_JSON;
    out->cluster_id = true;
    out->has_etcd_index = true;
    out->etcd_index = index;
    render_error_open(&out->body, code, cause, index);
}

void api_error(struct api_reply *out, enum v2_code code, struct span cause, uint64_t index)
{
    api_error_with_detail(out, code, cause, SPAN(""), index);
}

void api_errorf(struct api_reply *out, enum v2_code code, uint64_t index, const char *fmt, ...)
{
    char cause[256];
    va_list args;
    va_start(args, fmt);
    vsnprintf(cause, sizeof cause, fmt, args);
    va_end(args);
    api_error(out, code, span_of(cause), index);
}

static void add_detail(struct api_reply *out, struct span text)
{
    if (text.len > 0 && voice_get() != VOICE_ETCD)
        api_json_text(&out->body, "detail", text);
}

void api_error_with_detail(struct api_reply *out, enum v2_code code, struct span cause,
                           struct span detail, uint64_t index)
{
    api_error_open(out, code, cause, index);
    add_detail(out, detail);
    buf_lit(&out->body, "}\n");
}

void api_add_ttl(struct api_reply *out, int64_t ttl_s)
{
    buf_printf(&out->headers, "X-Copse-TTL: %" PRId64 "\r\n", ttl_s > 0 ? ttl_s : 0);
}

static void explain_lack(struct api_reply *out, struct span user, const struct grant_ask *ask)
{
    SCOPED(buf) text = {0};
    buf_span(&text, user);
    buf_lit(&text, " is logged in, but lacks ");
    if (ask->need == GRANT_ROOT) {
        buf_lit(&text, "the role root");
    } else if (ask->need == GRANT_BACKUP) {
        buf_lit(&text, "permission to fetch backups");
    } else {
        buf_printf(&text, "permission to %s ", ask->need == GRANT_READ ? "read" : "write");
        buf_span(&text, ask->key.len > 0 ? ask->key : SPAN("/"));
        if (ask->recursive)
            buf_lit(&text, " and all keys below it");
    }
    add_detail(out, buf_as_span(&text));
}

static void tell_lack(struct api_reply *out, const struct caller *caller, const struct grant_ask *ask)
{
    static const char *const rights[] = {[GRANT_ROOT] = "root",
                                         [GRANT_READ] = "read ",
                                         [GRANT_WRITE] = "write ",
                                         [GRANT_BACKUP] = "backup"};
    struct buf *header = &out->headers;

    if (caller->kind != CALLER_USER || ask->need == GRANT_NEVER)
        return;
    explain_lack(out, caller->user, ask);
    buf_printf(header, "X-Copse-Lacks: %s", rights[ask->need]);
    if (ask->need == GRANT_READ || ask->need == GRANT_WRITE) {
        struct span key = ask->key.len > 0 ? ask->key : SPAN("/");
        bool is_cut = key.len > LACKED_KEY_BYTES;

        url_escape_path(header, is_cut ? span_make(key.ptr, LACKED_KEY_BYTES) : key);
        if (ask->recursive || is_cut)
            buf_char(header, '*');
    }
    buf_lit(header, "\r\n");
}

void api_unauthorized_error(struct api_reply *out, const struct grant_ask *ask, struct span why,
                            const struct caller *caller)
{
    api_error_open(out, V2_UNAUTHORIZED, why, 0);
    if (caller != NULL)
        tell_lack(out, caller, ask);
    buf_lit(&out->body, "}\n");
}

void api_unauthorized(struct api_reply *out, const struct grant_ask *ask, struct span why,
                      const struct caller *caller)
{
    if (ask->need == GRANT_READ || ask->need == GRANT_WRITE) {
        api_unauthorized_error(out, ask, why, caller);
        return;
    }
    open_message(out, 401, why);
    if (caller != NULL)
        tell_lack(out, caller, ask);
    buf_char(&out->body, '}');
}

void api_try_later(struct api_reply *out, const char *cause)
{
    api_reply_fini(out);
    api_error(out, V2_RAFT_INTERNAL, span_of(cause), 0);
    out->status = 503;
    out->retry_after = true;
}

void api_no_room(struct api_reply *out, bool for_good)
{
    if (for_good) {
        api_error(out, V2_NO_MEMORY, SPAN("ask for less at a time, or " MEMORY_ADVICE), 0);
        return;
    }
    api_try_later(out, V2_TOO_MANY_REQUESTS);
    out->lacks = LACKS_A_HOLD;
}

bool api_reply_fits(struct api_reply *out, struct memory_budget *budget, size_t other_bytes)
{
    bool for_good = out->body.len > memory_hold_most(budget);
    out->memory.budget = budget;
    if (!for_good && memory_hold_growing(&out->memory, out->body.len + other_bytes))
        return true;
    api_reply_fini(out);
    api_no_room(out, for_good);
    return false;
}

void api_success(struct api_reply *out, uint64_t etcd_index, uint64_t raft_index,
                 uint64_t raft_term)
{
    out->status = 200;
    out->type = API_TYPE_JSON;
    out->cluster_id = true;
    out->has_etcd_index = out->has_raft = true;
    out->etcd_index = etcd_index;
    out->raft_index = raft_index;
    out->raft_term = raft_term;
}

bool api_watch_head(const struct watch_head *w, const struct watch_spec *spec,
                    struct api_reply *out)
{
    *out = (struct api_reply){0};
    if (w->code == V2_OK) {
        api_success(out, w->etcd_index, w->raft_index, w->raft_term);
        out->live = spec->stream;
        if (spec->follows)
            out->type = spec->framed ? API_TYPE_EVENTS : API_TYPE_NDJSON;
        if (spec->has_pulse)
            buf_printf(&out->headers, "X-Copse-Pulse: %d\r\n", LIMIT_WATCH_PULSE_S);
        return true;
    }
    if (w->code == V2_EVENT_INDEX_CLEARED)
        api_errorf(out, w->code, w->etcd_index,
                   "the requested history has been cleared [%" PRIu64 "/%" PRIu64 "]", w->oldest,
                   spec->after + 1);
    else
        api_error(out, w->code, span_of(w->cause),
                  w->code == V2_RAFT_INTERNAL ? spec->refusal_index : 0);
    return false;
}

void api_json_comma(struct buf *b)
{
    if (b->len > 0 && b->ptr[b->len - 1] != '[' && b->ptr[b->len - 1] != '{')
        buf_char(b, ',');
}

void api_json_text(struct buf *b, const char *name, struct span text)
{
    api_json_comma(b);
    buf_printf(b, "\"%s\":", name);
    jsonw_str(b, text);
}
