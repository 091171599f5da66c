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
    if (!condition_has(api_condition(call), EFFECT_UNHEALTHY))
        api_fixed(&out->reply, 200, API_TYPE_TEXT, SPAN("{\"health\":\"true\"}"));
    else
        api_fixed(&out->reply, 503, API_TYPE_TEXT_NOSNIFF, SPAN("{\"health\":\"false\"}\n"));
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

/* Why the check with this EFFECT fails, or NULL. The text may be in WORDS. */
static const char *problem_of(const struct api *a, unsigned condition, enum effect effect,
                              struct buf *words)
{
    const struct ailment_row *row = condition_find(condition, effect);
    if (row == NULL)
        return NULL;
    if (row->ailment == AILMENT_NO_LEADER && a->not_called != NULL && a->not_called(a->peers))
        return say_not_called(a, words);
    return row->reason;
}

/* VALUE NULL: any. */
static bool query_has(struct span query, const char *name, const char *value)
{
    for (struct url_pair pair; url_next_pair(&query, &pair);)
        if (span_eq(pair.name, span_of(name)) &&
            (value == NULL || span_eq(pair.value, span_of(value))))
            return true;
    return false;
}

/* Adds the line of a check, unless it is excluded. Returns false if it fails. */
static bool check(const struct api_call *call, const char *name, const char *problem, struct buf *b)
{
    if (query_has(call->query, "exclude", name))
        return true;
    if (problem != NULL)
        buf_printf(b, "[-]%s failed: %s\n", name, problem);
    else
        buf_printf(b, "[+]%s ok\n", name);
    return problem == NULL;
}

static void conclude(const struct api_call *call, const char *name, bool well,
                     struct api_reply *reply)
{
    if (well && !query_has(call->query, "verbose", NULL)) {
        buf_clear(&reply->body);
        buf_lit(&reply->body, "ok\n");
    } else {
        buf_printf(&reply->body, "%s check %s\n", name, well ? "passed" : "failed");
    }
    reply->status = well ? 200 : 503;
    reply->type = API_TYPE_TEXT_NOSNIFF;
}

/* "serving" cannot fail: a worker is answering, and the engine answers or ends the process. */
void livez_handle(const struct api_call *call, struct api_result *out)
{
    conclude(call, "livez", check(call, "serving", NULL, &out->reply.body), &out->reply);
}

void readyz_handle(const struct api_call *call, struct api_result *out)
{
    struct buf *b = &out->reply.body, words = {0};
    const struct api *a = call->api;
    unsigned condition = api_condition(call);
    bool well = check(call, "serving", NULL, b);
    well &= check(call, "leader", problem_of(a, condition, EFFECT_FAILS_LEADER_CHECK, &words), b);
    well &= check(call, "log_space", problem_of(a, condition, EFFECT_FAILS_LOG_CHECK, &words), b);
    conclude(call, "readyz", well, &out->reply);
    buf_fini(&words);
}
