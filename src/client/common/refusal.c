#include "client/common/refusal.h"

#include "base/hash.h"
#include "base/num.h"
#include "base/proto/v2.h"
#include "client/common/reply.h"
#include "client/httpc/http_proxy.h"

#define PAUSE_MAX_S 60  /* a longer Retry-After is taken as a refusal */
#define SPREAD_MS   250 /* so that a fleet does not come back all at once */

static const char *status_words(int status)
{
    static const char *const words[] = {[1] = "Not Implemented",
                                        [2] = "Bad Gateway",
                                        [4] = "Gateway Timeout",
                                        [5] = "HTTP Version Not Supported",
                                        [7] = "Insufficient Storage"};
    size_t i = (size_t)status - 500;

    return i < CP_COUNT(words) && words[i] != NULL ? words[i] : "";
}

bool refusal_is_crowded(const struct http_reply *reply)
{
    return reply->status == 503 &&
           span_eq(buf_as_span(&reply->body), SPAN("too many connections\n"));
}

bool refusal_wants_https(const struct http_reply *reply)
{
    return reply->status == 400 &&
           span_starts(buf_as_span(&reply->body), SPAN("Client sent an HTTP request to an HTTPS"));
}

bool refusal_is_own_503(const struct http_reply *reply)
{
    /* Gateways send a `message` too, so without a cluster id only these count. */
    static const char *const messages[] = {
        "httpproxy: ",
        "zero endpoints currently available",
        "proxy: zero endpoints currently available",
        "too many passwords wait",
    };

    if (reply->status != 503)
        return false;

    uint64_t code = reply_code(reply);

    if (code == V2_RAFT_INTERNAL || code == V2_UNAUTHORIZED || code == V2_NOT_SUPPORTED ||
        refusal_is_crowded(reply))
        return true;

    struct buf reason = {0};

    reply_reason(reply, &reason);

    bool is_own = reason.len > 0 && reply->cluster_id.len > 0;

    for (size_t i = 0; i < CP_COUNT(messages); i++)
        is_own = is_own || span_starts(buf_as_span(&reason), span_of(messages[i]));
    buf_fini(&reason);
    return is_own;
}

/* What an error of the server means for a change: sent, or refused for certain, perhaps by all
 * members alike. */
static void judge_refusal(const struct http_reply *reply, struct span reason, struct fail *f)
{
    static const struct {
        const char *begin;
        bool by_all;
        enum fail_cause cause;
    } refusals[] = {
        {"etcdserver: the log has no room", false, FAIL_OTHER},
        {REPLY_TOO_MANY, false, FAIL_BUSY},
        {"re-configuration failed", true, FAIL_OTHER},
        {"unhealthy cluster", true, FAIL_OTHER},
    };

    f->sent = reply->status != 501 && reply->status != 505 && !refusal_is_own_503(reply);
    /* A read that times out waiting for a leader gets the same status and code. */
    f->no_leader = reply->status == 500 && reply_code(reply) == V2_RAFT_INTERNAL;
    if (f->no_leader && !num_u64(buf_as_span(&reply->etcd_index), &f->index))
        f->index = 0;
    for (size_t i = 0; i < CP_COUNT(refusals); i++) {
        if (span_starts(reason, span_of(refusals[i].begin))) {
            f->sent = false;
            f->final = refusals[i].by_all;
            f->cause = refusals[i].cause;
        }
    }
}

/* The member is well, and the others would say the same. */
static bool is_refusal_of_all(const struct http_reply *reply)
{
    uint64_t code = reply->status == 503 || reply->status == 507 ? reply_code(reply) : 0;

    return code == V2_NOT_SUPPORTED || code == V2_NO_MEMORY;
}

uint64_t refusal_pause_ms(const struct http_reply *reply, bool is_lasting)
{
    uint64_t pause_s;

    if ((reply->status != 429 && reply->status != 503) || is_refusal_of_all(reply) ||
        !num_u64(buf_as_span(&reply->retry_after), &pause_s) || pause_s > PAUSE_MAX_S ||
        (is_lasting && reply_code(reply) != V2_UNAUTHORIZED))
        return 0;
    return pause_s * 1000 + 1 + rand_u64() % SPREAD_MS;
}

static void describe_refusal(struct buf *out, const char *endpoint, const struct http_reply *reply,
                             struct span reason)
{
    bool may_use_proxy =
        !span_starts(span_of(endpoint), SPAN("https:")) && http_proxy_for(endpoint)[0] != '\0';

    /* A member gives a reason or its cluster id, and never sends a web page. */
    if (reason.len == 0 && reply->cluster_id.len == 0 &&
        (may_use_proxy || span_starts(buf_as_span(&reply->body), SPAN("<")))) {
        buf_printf(out, "client: a proxy answers for %s with status %d%s", endpoint, reply->status,
                   may_use_proxy ? ": check http_proxy and no_proxy" : "");
        return;
    }
    buf_printf(out, "client: etcd member %s ", endpoint);
    if (reason.len > 0)
        buf_printf(out, "answers: %.*s", (int)reason.len, reason.ptr);
    else if (reply->status == 500 || reply->status == 503)
        buf_lit(out, "has no leader");
    else
        buf_printf(out, "returns server error [%s]", status_words(reply->status));
}

int refusal_of_member(const char *endpoint, const struct http_reply *reply, bool is_etcdctl,
                      struct fail *f)
{
    struct buf reason = {0};

    if (reply->status / 100 != 5 || is_refusal_of_all(reply))
        return 0;
    reply_reason(reply, &reason);
    if (refusal_is_crowded(reply) && !is_etcdctl)
        buf_lit(&reason, "too many connections");
    describe_refusal(&f->text, endpoint, reply, buf_as_span(&reason));
    judge_refusal(reply, buf_as_span(&reason), f);
    buf_fini(&reason);
    return ERR_NET;
}

/* The key is in the URL, and so is a value that is compared. */
static int refuse_long_url(const struct http_reply *reply, struct fail *f)
{
    if (reply->status != 414 && reply->status != 431)
        return 0;
    buf_lit(&f->text, "client: ");
    reply_reason(reply, &f->text);
    if (f->text.len == strlen("client: "))
        buf_printf(
            &f->text,
            "the URL is too long for the server (status %d): take a shorter key, and compare "
            "indexes instead of long values",
            reply->status);
    return ERR_NET;
}

/* A page of a proxy in front of the server. Callers take 404 for a route that is missing. */
static int refuse_page(const struct http_reply *reply, struct fail *f)
{
    if (reply->status / 100 != 4 || reply->status == 404 ||
        (reply->status != 407 && !span_starts(buf_as_span(&reply->body), SPAN("<"))))
        return 0;
    buf_printf(&f->text, "client: a proxy or web server refused the request with status %d%s",
               reply->status,
               reply->status == 413 ? ": it is too large. In nginx, raise client_max_body_size"
                                    : "");
    f->final = true;
    return ERR_NET;
}

int refusal_of_request(const struct http_reply *reply, bool is_etcdctl, struct fail *f)
{
    if (refusal_wants_https(reply) && !is_etcdctl) {
        buf_lit(&f->text, "client: the server expects https, not http");
        return ERR_NET;
    }

    int rc = refuse_long_url(reply, f);

    return rc != 0 ? rc : refuse_page(reply, f);
}
