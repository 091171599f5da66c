/* health: is this member well? /health as etcd has it; /livez (would a restart help?) and /readyz
 * (should requests come here?) as etcd 3.5 and Kubernetes have them, with ?verbose and ?exclude=.
 */
#include "api/common/admit.h"
#include "api/common/reply.h"
#include "api/common/roll.h"
#include "api/operations/operations.h"

#include "base/proto/url.h"

#include <inttypes.h>

void health_handle(const struct api_call *call, struct api_result *out)
{
    if (engine_has_quorum(call->api->engine) && !engine_is_loading(call->api->engine) &&
        api_is_ready(call) && !api_awaits_accounts(call))
        api_fixed(&out->reply, 200, API_TYPE_TEXT, SPAN("{\"health\":\"true\"}"));
    else
        api_fixed(&out->reply, 503, API_TYPE_TEXT_NOSNIFF, SPAN("{\"health\":\"false\"}\n"));
}

struct check {
    const char *name;
    bool live; /* part of /livez too */
    /* NULL: well; else what is wrong and what to look at, in WORDS perhaps. */
    const char *(*wrong)(const struct api_call *call, const struct engine_figures *f,
                         struct buf *words);
};

/* Whoever reads this was served by a worker; and the engine answers or ends the process. */
static const char *serving(const struct api_call *call, const struct engine_figures *f,
                           struct buf *words)
{
    (void)call;
    (void)f;
    (void)words;
    return NULL;
}

/* Its address has changed, or something stands in between that lets calls out and none in. */
static const char *say_not_called(const struct api *a, struct buf *words)
{
    struct roll t;
    uint64_t self = engine_member_id(a->engine);
    roll_read(&t, a->engine);
    const struct roll_row *row = roll_find(&t, self);
    buf_lit(words, "the other members do not reach this one. ");
    for (unsigned i = 0; row != NULL && i < row->info.n_peer_urls; i++)
        buf_printf(words, "%s%.*s", i > 0 ? "," : "They know it as ",
                   (int)row->info.peer_urls[i].len, row->info.peer_urls[i].ptr);
    buf_printf(words,
               "%s listens on %s. Tell them where they can reach it: copse member update %" PRIx64
               " URL",
               row != NULL && row->info.n_peer_urls > 0 ? ", it" : "It", a->listen_peer_urls, self);
    roll_fini(&t);
    return buf_cstr(words);
}

static const char *leader(const struct api_call *call, const struct engine_figures *f,
                          struct buf *words)
{
    const struct api *a = call->api;
    (void)f;
    if (engine_is_loading(a->engine))
        return "this member is loading the leader's snapshot";
    if (engine_has_quorum(a->engine) && !api_is_ready(call))
        return "this member has not caught up since its start: can it call the leader?";
    if (engine_has_quorum(a->engine))
        return api_awaits_accounts(call) ? API_AWAITS_ACCOUNTS : NULL;
    if (a->not_called != NULL && a->not_called(a->peers))
        return say_not_called(a, words);
    return "no leader is known: are most of the other members reachable?";
}

static const char *log_space(const struct api_call *call, const struct engine_figures *f,
                             struct buf *words)
{
    (void)call;
    (void)words;
    return f->log_full ? "no room for the log: make room on the disk of the data directory" : NULL;
}

static const struct check checks[] = {
    {"serving", true, serving},
    {"leader", false, leader},
    {"log_space", false, log_space},
};

/* ?verbose, and which checks are left out. */
struct asked {
    bool verbose;
    bool without[CP_COUNT(checks)];
};

static void parse(struct span query, struct asked *a)
{
    *a = (struct asked){.verbose = false};
    while (query.len > 0) {
        struct span part = span_cut(&query, '&');
        if (span_eq(part, SPAN("verbose")) || span_starts(part, SPAN("verbose=")))
            a->verbose = true;
        if (!span_starts(part, SPAN("exclude=")))
            continue;
        for (size_t i = 0; i < CP_COUNT(checks); i++)
            if (span_eq(span_from(part, strlen("exclude=")), span_of(checks[i].name)))
                a->without[i] = true;
    }
}

static void look(const struct api_call *call, struct api_result *out, const char *name,
                 bool live_only)
{
    struct buf *b = &out->reply.body;
    struct engine_figures f;
    struct asked asked;
    bool well = true;
    parse(call->query, &asked);
    engine_figures(call->api->engine, &f);
    for (size_t i = 0; i < CP_COUNT(checks); i++) {
        if (asked.without[i] || (live_only && !checks[i].live))
            continue;
        struct buf words = {0};
        const char *wrong = checks[i].wrong(call, &f, &words);
        well = well && wrong == NULL;
        if (wrong != NULL)
            buf_printf(b, "[-]%s failed: %s\n", checks[i].name, wrong);
        else
            buf_printf(b, "[+]%s ok\n", checks[i].name);
        buf_fini(&words);
    }
    if (well && !asked.verbose)
        buf_clear(b);
    if (well && !asked.verbose)
        buf_lit(b, "ok\n");
    else
        buf_printf(b, "%s check %s\n", name, well ? "passed" : "failed");
    out->reply.status = well ? 200 : 503;
    out->reply.type = API_TYPE_TEXT_NOSNIFF;
}

void livez_handle(const struct api_call *call, struct api_result *out)
{
    look(call, out, "livez", true);
}

void readyz_handle(const struct api_call *call, struct api_result *out)
{
    look(call, out, "readyz", false);
}
