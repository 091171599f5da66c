#include "server/clients/request_metrics.h"

#include "base/mem.h"
#include "server/clients/worker.h"

#include <stdio.h>

static const char *const methods[] = {
    [COUNTED_GET] = "GET",    [COUNTED_QGET] = "QGET", [COUNTED_HEAD] = "HEAD",
    [COUNTED_PUT] = "PUT",    [COUNTED_POST] = "POST", [COUNTED_DELETE] = "DELETE",
    [COUNTED_PATCH] = "PATCH"};

_Static_assert(CP_COUNT(methods) == COUNTED_N, "a name for each");

/* The first place is for all that is not listed. */
static const short statuses[] = {0,   200, 201, 204, 301, 304, 307, 400, 401, 403, 404, 405, 409,
                                 410, 412, 413, 414, 415, 417, 421, 429, 431, 500, 501, 503, 505,
                                 507};

_Static_assert(CP_COUNT(statuses) <= METRICS_STATUSES, "room for each status");

static unsigned place_of(int status)
{
    for (unsigned i = 1; i < CP_COUNT(statuses); i++)
        if (statuses[i] == status)
            return i;
    return 0;
}

void request_metrics_reply(struct request_metrics *c, enum api_counted as, int status,
                           uint64_t took_ns)
{
    unsigned place = place_of(status);

    metric_count(&c->replies[place], 1);
    if (as == COUNTED_NOT)
        return;
    if (status < 400)
        histogram_note(&c->success[as], took_ns);
    else
        metric_count(&c->failed[as][place], 1);
}

/* It is nothing but counters. */
static void add_all(struct request_metrics *to, const struct request_metrics *from)
{
    _Atomic uint64_t *t = (_Atomic uint64_t *)to;
    const _Atomic uint64_t *f = (const _Atomic uint64_t *)from;

    for (size_t i = 0; i < sizeof(*to) / sizeof(*t); i++)
        metric_count(&t[i], metric_get(&f[i]));
}

static const char *code_label(char label[32], unsigned place)
{
    if (place == 0)
        return "code=\"other\"";
    snprintf(label, 32, "code=\"%d\"", statuses[place]);
    return label;
}

static void add_keys(struct buf *b, const struct request_metrics *c)
{
    char label[32], code[32];

    metric_head(b, "etcd_http_received_total", "counter",
                "Requests for keys. The method QGET is a quorum read.");
    for (unsigned m = COUNTED_GET; m < COUNTED_N; m++) {
        snprintf(label, sizeof(label), "method=\"%s\"", methods[m]);
        metric_u64(b, "etcd_http_received_total", label, metric_get(&c->received[m]));
    }
    metric_head(b, "etcd_http_failed_total", "counter",
                "Requests for keys that failed, without watches.");
    for (unsigned m = COUNTED_GET; m < COUNTED_N; m++) {
        for (unsigned i = 0; i < CP_COUNT(statuses); i++) {
            uint64_t n = metric_get(&c->failed[m][i]);
            char both[64];

            snprintf(both, sizeof(both), "%s,method=\"%s\"", code_label(code, i), methods[m]);
            if (n > 0)
                metric_u64(b, "etcd_http_failed_total", both, n);
        }
    }
    metric_head(b, "etcd_http_successful_duration_seconds", "histogram",
                "The time of the requests for keys that succeeded, without watches.");
    for (unsigned m = COUNTED_GET; m < COUNTED_N; m++) {
        snprintf(label, sizeof(label), "method=\"%s\"", methods[m]);
        metric_histogram(b, "etcd_http_successful_duration_seconds", label, &c->success[m]);
    }
}

static void add_resets(struct buf *b, struct http_server *server)
{
    static const char *const reasons[RESET_REASONS] = {[RESET_OLD] = "reason=\"old\"",
                                                       [RESET_SLOW] = "reason=\"slow\"",
                                                       [RESET_SNAPSHOT] = "reason=\"snapshot\"",
                                                       [RESET_UNKNOWN] = "reason=\"unknown\""};

    metric_head(
        b, "copse_watch_resets_total", "counter",
        "How often /v2/watch had to send the whole state again: the client's index was too 'old' "
        "or 'unknown', the client was too 'slow', or the member installed a 'snapshot'.");
    for (unsigned i = RESET_NONE + 1; i < RESET_REASONS; i++)
        metric_u64(b, "copse_watch_resets_total", reasons[i],
                   atomic_load_explicit(&server->resets[i], memory_order_relaxed));
}

void http_server_stats(struct http_server *s, struct http_server_stats *out)
{
    struct httpd_stats h;

    httpd_stats(s->httpd, &h);
    out->connections = h.connections;
    out->refused = h.refused;
    out->handshakes = h.handshakes;
    out->handshakes_failed = h.handshakes_failed;
    out->watches = atomic_load_explicit(&s->watches, memory_order_relaxed);
    out->overflows = atomic_load_explicit(&s->overflows, memory_order_relaxed);
}

static void add_connections(struct buf *b, struct http_server *server)
{
    struct http_server_stats s;

    http_server_stats(server, &s);
    metric_gauge(b, "copse_http_connections", "Client connections that are open.", s.connections);
    metric_gauge(b, "copse_http_connections_limit",
                 "How many client connections the flags and the free memory allow.",
                 http_server_connections_limit(server));
    metric_counter(b, "copse_http_connections_refused_total",
                   "Client connections refused because there were too many.", s.refused);
    metric_gauge(b, "copse_http_watches", "Watch requests that are open.", s.watches);
    metric_gauge(b, "copse_http_watches_limit",
                 "How many watches the flags and the free memory allow.",
                 http_server_watches_limit(server));
    metric_counter(b, "copse_http_watches_refused_total",
                   "Watches refused because of --max-watchers, or for lack of memory.",
                   atomic_load_explicit(&server->refused_watches, memory_order_relaxed));
    metric_counter(b, "copse_http_watches_overflowed_total",
                   "How often events for a watch were dropped because its client was too slow.",
                   s.overflows);
    add_resets(b, server);
    if (server->conf.tls == NULL)
        return;
    metric_head(b, "copse_tls_handshakes_total", "counter",
                "TLS handshakes of clients, by how they ended.");
    metric_u64(b, "copse_tls_handshakes_total", "result=\"done\"", s.handshakes);
    metric_u64(b, "copse_tls_handshakes_total", "result=\"failed\"", s.handshakes_failed);
}

void http_server_metrics(struct http_server *server, struct buf *b)
{
    struct request_metrics *c = mem_zalloc(sizeof(*c));
    char code[32];

    for (unsigned i = 0; i < server->n_workers; i++)
        add_all(c, &server->workers[i]->metrics);
    add_keys(b, c);
    metric_head(b, "copse_http_replies_total", "counter",
                "All responses to clients, by HTTP status.");
    for (unsigned i = 0; i < CP_COUNT(statuses); i++) {
        uint64_t n = metric_get(&c->replies[i]);

        if (n > 0)
            metric_u64(b, "copse_http_replies_total", code_label(code, i), n);
    }
    metric_counter(b, "copse_http_events_total", "Events that were sent to watches.",
                   metric_get(&c->events));
    add_connections(b, server);
    mem_free(c);
}
