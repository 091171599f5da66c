#include "server/proxy/exchange.h"

#include "base/log.h"
#include "base/mem.h"
#include "base/proto/limits.h"
#include "base/proto/url.h"
#include "server/proxy/answer.h"
#include "server/proxy/pages.h"
#include "server/proxy/proxy_priv.h"
#include "server/proxy/request_head.h"

#include <strings.h>

static struct exchange *of(struct httpd_conn *conn)
{
    return CP_CONTAINER_OF(conn, struct exchange, conn);
}

static struct proxy *proxy_of(const struct exchange *x)
{
    return x->conn.worker->ctx;
}

static bool waits_for_key(struct span query)
{
    for (struct url_pair pair; url_next_pair(&query, &pair);) {
        if (span_eq(pair.name, SPAN("wait")) && span_eq(pair.value, SPAN("true")))
            return true;
    }
    return false;
}

bool exchange_is_for(const struct exchange *x, const char *path)
{
    return span_eq(buf_as_span(&x->path), span_of(path));
}

/* Reads the target as a member does, so that no other spelling hides a write. */
static void classify(struct exchange *x, const char *method)
{
    struct span query = url_without_authority(buf_as_span(&x->conn.target)), bad;

    (void)url_unescape(&x->path, span_cut(&query, '?'), URL_PATH, &bad); /* the member refuses it */
    x->is_read = (strcmp(method, "GET") == 0 || strcmp(method, "HEAD") == 0) &&
                 !exchange_is_for(x, "/new");
    x->event_a_chunk = x->is_read && waits_for_key(query);
    x->is_watch = x->event_a_chunk || exchange_is_for(x, "/v2/watch");
    x->is_event_source =
        x->is_read && exchange_is_for(x, "/v2/watch") && request_head_accepts_events(&x->conn);
}

/* ---- the request ---- */

enum MHD_Result exchange_on_head(struct httpd_conn *c, const char *method, const char *version)
{
    struct exchange *x = of(c);

    x->state = EXCHANGE_TAKING;
    x->method = mem_strdup(method);
    classify(x, method);
    x->http10 = strcmp(version, "HTTP/1.0") == 0;
    proxy_of(x)->requests++;

    bool clean = request_head_is_clean(c);

    if (clean && request_head_length(c) <= LIMIT_DRAIN_BYTES)
        return MHD_YES;
    c->lingers = true;
    return clean ? page_message(x, 413, "httpproxy: request body too large")
                 : page_message(x, 400, "httpproxy: malformed request");
}

/* One byte more than a form may have is kept, and sent on: the member refuses it in its own words.
 */
enum MHD_Result exchange_on_body(struct httpd_conn *c, struct span bytes)
{
    struct exchange *x = of(c);
    struct proxy *p = proxy_of(x);
    size_t room = LIMIT_FORM_BYTES + 1 - x->body.len;

    if (c->body_bytes > LIMIT_DRAIN_BYTES) {
        c->lingers = true;
        return MHD_NO;
    }
    if (bytes.len > room)
        bytes.len = room;
    if (x->crowded_out || p->bodies + bytes.len > p->conf.bodies_bytes) {
        x->crowded_out = true;
        return MHD_YES;
    }
    p->bodies += bytes.len;
    buf_span(&x->body, bytes);
    return MHD_YES;
}

/* ---- the call ---- */

static void set_request(struct exchange *x)
{
    CURL *easy = x->call.easy;
    bool has_body =
        x->body.len > 0 || strcmp(x->method, "PUT") == 0 || strcmp(x->method, "POST") == 0;

    curl_easy_setopt(easy, CURLOPT_REQUEST_TARGET, buf_cstr(&x->conn.target));
    if (has_body) {
        curl_easy_setopt(easy, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)x->body.len);
        curl_easy_setopt(easy, CURLOPT_POSTFIELDS, x->body.len > 0 ? x->body.ptr : "");
    }
    if (strcmp(x->method, "HEAD") == 0)
        curl_easy_setopt(easy, CURLOPT_NOBODY, 1L);
    else
        curl_easy_setopt(easy, CURLOPT_CUSTOMREQUEST, x->method);
    request_head_forward(&x->conn, &x->call);
    if (x->is_read) {
        curl_easy_setopt(easy, CURLOPT_FRESH_CONNECT, 0L);
        curl_easy_setopt(easy, CURLOPT_FORBID_REUSE, 0L);
    }
}

/* False: there is no endpoint left to ask. */
static bool call_next(struct exchange *x)
{
    struct proxy *p = proxy_of(x);

    x->at = endpoints_next(x->endpoints, x->at, x->conn.worker->now_s);
    if (x->at == x->endpoints->n)
        return false;
    x->tried++;
    call_init(&x->call, &p->conf.to_clients, x->endpoints->all[x->at].url, "", 0);
    set_request(x);
    answer_begin(x, p->calls);
    return true;
}

void exchange_failed(struct exchange *x, CURLcode rc)
{
    struct proxy *p = proxy_of(x);
    struct endpoint *at = &x->endpoints->all[x->at];
    bool again = x->is_read || call_was_not_sent(rc);

    log_seldom(LOG_WARN, "proxy.no_answer", LOG_S("url", at->url),
               LOG_S("reason", call_error(&x->call)));
    p->failures++;
    at->back_s = x->conn.worker->now_s + ENDPOINT_LEFT_OUT_S;
    call_fini(&x->call);
    if (again) {
        x->at++;
        if (call_next(x))
            return;
    }
    x->state = EXCHANGE_HEAD;
    httpd_resume(&x->conn);
}

static enum MHD_Result begin(struct exchange *x)
{
    struct proxy *p = proxy_of(x);
    enum MHD_Result rc;

    if (!p->has_asked) {
        httpd_suspend(&x->conn);
        return MHD_YES;
    }
    if (page_own(x, &rc))
        return rc;
    if (x->crowded_out)
        return page_message(x, 503, "httpproxy: too many requests");
    if (x->conn.worker->draining)
        return page_message(x, 503, "httpproxy: the proxy stops");
    x->endpoints = endpoints_ref(member_list_endpoints(p->members));
    x->at = x->tried = 0;
    if (!call_next(x))
        return page_message(x, 503, "httpproxy: zero endpoints currently available");
    x->state = EXCHANGE_CALLING;
    x->awaited = true;
    x->conn.worker->awaited++;
    httpd_watch_hangup(&x->conn);
    httpd_suspend(&x->conn);
    return MHD_YES;
}

static enum MHD_Result tell_failure(struct exchange *x)
{
    if (x->at < x->endpoints->n)
        return page_message(x, 502, "httpproxy: no answer from %s; the write may have been done",
                            x->endpoints->all[x->at].url);
    return page_message(x, 502, "httpproxy: unable to get response from %u endpoint(s)", x->tried);
}

enum MHD_Result exchange_on_end(struct httpd_conn *c)
{
    struct exchange *x = of(c);

    switch (x->state) {
    case EXCHANGE_TAKING:
        return begin(x);
    case EXCHANGE_HEAD:
        return x->head_is_whole ? answer_send(x) : tell_failure(x);
    case EXCHANGE_GONE:
        return MHD_NO;
    default:
        CP_NEVER("a state in which a request waits for its answer");
    }
}

/* ---- the end ---- */

void exchange_on_done(struct httpd_conn *c)
{
    struct exchange *x = of(c);
    struct proxy *p = proxy_of(x);

    call_fini(&x->call);
    endpoints_unref(x->endpoints);
    c->worker->awaited -= x->awaited;
    p->bodies -= x->body.len;
    mem_free(x->method);
    buf_fini(&x->path);
    buf_fini(&x->body);
    buf_fini(&x->head);
    buf_fini(&x->pieces);
    memset((char *)x + sizeof(x->conn), 0, sizeof(*x) - sizeof(x->conn));
}

/* Ends the call; the client gets no more than it has. */
static void leave(struct exchange *x)
{
    call_fini(&x->call);
    x->ended = true;
    x->outcome = CURLE_ABORTED_BY_CALLBACK;
    if (x->state != EXCHANGE_SENDING)
        x->state = EXCHANGE_GONE;
    httpd_resume(&x->conn);
}

static bool is_under_way(const struct exchange *x)
{
    return x->state == EXCHANGE_CALLING || (x->state == EXCHANGE_SENDING && !x->ended);
}

/* Who has sent the end of his requests may still read the answer, but hardly that of a watch. */
bool exchange_on_hangup(struct httpd_conn *c)
{
    struct exchange *x = of(c);

    x->hung_up_s = c->worker->now_s;
    if (!x->is_watch || !is_under_way(x))
        return false;
    leave(x);
    return true;
}

void exchange_on_second(struct httpd_conn *c)
{
    struct exchange *x = of(c);
    uint64_t patience_s = proxy_of(x)->conf.idle_timeout_s,
             passed_s = c->worker->now_s - c->since_s;

    if (is_under_way(x)) {
        if (x->hung_up_s != 0 && c->worker->now_s - x->hung_up_s > LIMIT_LINGER_S)
            leave(x);
    } else if (x->state == EXCHANGE_TAKING && passed_s > patience_s &&
               passed_s - patience_s > c->body_bytes / LIMIT_RATE) {
        httpd_end_input(c);
    }
}

void exchange_cut(struct exchange *x)
{
    if (is_under_way(x))
        leave(x);
    (void)shutdown(x->conn.fd, SHUT_RDWR);
}

void exchange_drain(struct exchange *x)
{
    if (x->is_watch && is_under_way(x))
        leave(x);
    else if (x->conn.stage == HTTPD_IDLE && !httpd_is_new(&x->conn))
        httpd_end_input(&x->conn);
}
