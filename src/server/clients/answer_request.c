/* answer_request: from a whole request to what is done about it: the reply, or a wait for the
 * engine and the reply behind it. */
#include "server/clients/client_watch.h"
#include "server/clients/cors.h"
#include "server/clients/host.h"
#include "server/clients/reply.h"
#include "server/clients/reply_stream.h"
#include "server/clients/watch_reply.h"

#include <netinet/in.h>

/* Suspends K until the engine or the guard has done its part. Before they hear of it: they may be
 * done at once. */
static void wait_begin(struct request *k, enum request_state state)
{
    request_move(k, state);
    httpd_suspend(&k->conn);
    worker_of(k)->loop.awaited++;
}

static void wait_end(struct request *k, enum request_state state)
{
    worker_of(k)->loop.awaited--;
    request_move(k, state);
    httpd_resume(&k->conn);
}

void request_written(struct proposal *p)
{
    struct request *k = p->owner;

    k->proposal = p;
    wait_end(k, REQUEST_WRITTEN);
}

void request_confirmed(struct quorum_read *r)
{
    struct request *k = r->owner;

    k->read = r;
    wait_end(k, REQUEST_READ);
}

void request_proved(struct secret *s)
{
    wait_end(s->owner, REQUEST_PROVED);
}

/* Gives the write to the engine. */
static enum MHD_Result propose(struct request *k, struct api_result *r)
{
    struct worker *w = worker_of(k);
    struct proposal *p = r->proposal;

    p->owner = k;
    p->done = engine_callback_written;
    k->no_value = r->no_value;
    wait_begin(k, REQUEST_WRITING);
    if (!engine_propose(w->server->api->engine, &p)) {
        k->refused = true;
        p->code = V2_RAFT_INTERNAL;
        p->cause.len = 0;
        buf_lit(&p->cause, "etcdserver: too many requests");
        request_written(p);
    }
    worker_gave(w);
    return MHD_YES;
}

/* The same for a quorum read. */
static enum MHD_Result confirm(struct request *k, struct quorum_read *r)
{
    struct worker *w = worker_of(k);

    r->owner = k;
    r->done = engine_callback_confirmed;
    k->read = r;
    wait_begin(k, REQUEST_READING);
    if (r->has_timeout) /* which may be a day */
        httpd_watch_hangup(&k->conn);
    if (!engine_read(w->server->api->engine, r)) {
        k->refused = true;
        r->code = V2_RAFT_INTERNAL;
        buf_lit(&r->cause, "etcdserver: too many requests");
        request_confirmed(r);
    }
    worker_gave(w);
    return MHD_YES;
}

/* A thread of the guard's. */
static void on_proved(struct secret *s)
{
    struct request *k = s->owner;

    s->mail.kind = MAIL_PROVED;
    s->mail.next = NULL;
    mailbox_post_chain(&worker_of(k)->loop.mailbox, &s->mail);
}

/* The same for what only the guard can say or do; what it had said before is needed no more. */
static enum MHD_Result prove(struct request *k, struct secret *s)
{
    secret_free(k->secret);
    k->secret = s;
    s->owner = k;
    s->done = on_proved;
    wait_begin(k, REQUEST_PROVING);
    if (!guard_ask(worker_of(k)->server->api->guard, s)) {
        k->refused = true;
        request_proved(s);
    }
    return MHD_YES;
}

static enum MHD_Result answer_written(struct request *k)
{
    struct proposal *p = k->proposal;
    struct api_reply r = {0};

    k->proposal = NULL;
    api_proposal_reply(worker_of(k)->server->api, &p, k->no_value, &r);
    if (k->refused)
        reply_try_later(&r);
    return reply_send(k, &r);
}

/* Who floods is told apart by the address; of IPv6, one client has all below the first 64 bits. */
static struct span address_of(const struct request *k)
{
    const struct sockaddr *from = httpd_client_address(&k->conn);

    if (from != NULL && from->sa_family == AF_INET) {
        const struct sockaddr_in *v4 = (const void *)from;

        return span_make(&v4->sin_addr, sizeof(v4->sin_addr));
    }
    if (from != NULL && from->sa_family == AF_INET6) {
        const struct sockaddr_in6 *v6 = (const void *)from;
        const struct in6_addr *at = &v6->sin6_addr;

        if (IN6_IS_ADDR_V4MAPPED(at))
            return span_make(at->s6_addr + 12, 4);
        return span_make(at->s6_addr, 8);
    }
    return SPAN("");
}

struct span request_cert_user(const struct request *k)
{
    if (!worker_of(k)->server->conf.cert_is_user || k->conn.tls == NULL || k->conn.tls->cn == NULL)
        return (struct span){0};
    return span_of(k->conn.tls->cn);
}

static struct api_request request_of(const struct request *k)
{
    return (struct api_request){
        .method = k->method,
        .target = k->path_query,
        .content_type = k->content_type,
        .authorization = k->authorization,
        .if_match = k->if_match,
        .if_none_match = k->if_none_match,
        .takes_events = watch_reply_takes_events(k),
        .last_event_id = k->last_event_id,
        .cert_user = request_cert_user(k),
        .address = k->authorization.len > 0 ? address_of(k) : SPAN(""),
        .secret = k->secret,
        .body = buf_as_span(&k->body),
        .body_too_large = k->too_large,
        .foreign = cors_is_foreign(worker_of(k)->server->conf.cors, k->origin, k->host),
    };
}

/* What api made of the request. */
static enum MHD_Result act(struct request *k, struct api_result *r)
{
    struct worker *w = worker_of(k);

    switch (r->outcome) {
    case API_REPLY:
        if (k->refused)
            reply_try_later(&r->reply);
        return reply_send(k, &r->reply);
    case API_PROPOSE:
        return propose(k, r);
    case API_READ:
        return confirm(k, r->read);
    case API_SECRET:
        return prove(k, r->secret);
    case API_WATCH:
        if (atomic_fetch_add_explicit(&w->server->watches, 1, memory_order_relaxed) >=
            w->server->conf.watchers_max) {
            atomic_fetch_sub_explicit(&w->server->watches, 1, memory_order_relaxed);
            watch_spec_fini(&r->watch);
            return reply_too_many(k, "etcdserver: too many watches");
        }
        return client_watch_open(k, r);
    case API_STREAM:
        return reply_stream_listing(k, r);
    }
    CP_NEVER("an outcome of api_handle");
}

static enum MHD_Result handle(struct request *k)
{
    struct worker *w = worker_of(k);
    struct api_result r;
    struct api_request rq = request_of(k);

    if (w->loop.draining) /* nothing was done: a client may turn to another member */
        return reply_too_many(k, "etcdserver: server stopped");
    api_handle(w->server->api, w->loop.number, &rq, &r);
    if (r.counted != COUNTED_NOT)
        metric_count(&w->metrics.received[r.counted], 1);
    k->counted = r.outcome != API_WATCH ? r.counted : COUNTED_NOT;
    return act(k, &r);
}

static enum MHD_Result misdirected(struct request *k, struct span name)
{
    struct api_reply r = {.status = MHD_HTTP_MISDIRECTED_REQUEST, .type = API_TYPE_TEXT_NOSNIFF};

    host_refusal(&r.body, name);
    return reply_send(k, &r);
}

enum MHD_Result request_handle(struct request *k)
{
    const char *names = worker_of(k)->server->conf.host_names;

    k->begin_ns = clock_mono_ns(&clock_system);
    if (names != NULL && k->conn.tls == NULL && !host_allowed(names, host_name(k->host)))
        return misdirected(k, host_name(k->host));
    if (k->crowded_out)
        return reply_too_many(k, "etcdserver: too many requests");
    return handle(k);
}

static enum MHD_Result answer_proved(struct request *k)
{
    if (k->refused)
        return reply_too_many(k, "etcdserver: too many requests");
    return handle(k);
}

static enum MHD_Result answer_confirmed(struct request *k)
{
    struct worker *w = worker_of(k);
    struct api_result r;
    struct api_request rq = request_of(k);

    if (w->loop.draining) { /* the engine may be gone */
        api_read_forget(&k->read);
        return reply_raft_error(k, "etcdserver: server stopped");
    }
    api_read_reply(w->server->api, w->loop.number, &rq, &k->read, &r);
    return act(k, &r);
}

enum MHD_Result request_on_end(struct httpd_conn *conn)
{
    struct request *k = CP_CONTAINER_OF(conn, struct request, conn);

    switch (k->state) {
    case REQUEST_BODY:
        return request_handle(k);
    case REQUEST_PROVED:
        return answer_proved(k);
    case REQUEST_WRITTEN:
        return answer_written(k);
    case REQUEST_READ:
        return answer_confirmed(k);
    case REQUEST_OPENED:
        return watch_reply(k);
    case REQUEST_GONE:
        return MHD_NO;
    default:
        CP_NEVER("a state in which a request waits for its answer");
    }
}

void request_forget(struct request *k)
{
    if (k->proposal != NULL) {
        struct api_reply r = {0};

        api_proposal_reply(worker_of(k)->server->api, &k->proposal, k->no_value, &r);
        api_reply_fini(&r);
    }
    if (k->read != NULL)
        api_read_forget(&k->read);
    secret_free(k->secret);
    k->secret = NULL;
}
