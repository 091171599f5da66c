/* metrics: the second HTTP server has one thread of its own, so that a scrape is answered whatever
 * clients do. Its api never writes or watches, so it needs no turns of the engine. */
#include "server/serve/metrics.h"

#include "base/descriptors.h"
#include "base/metric.h"
#include "base/proto/url.h"
#include "server/serve/process.h"
#include "server/serve/version.h"

#define CONNECTIONS_MAX 64
#define DRAIN_MS        100
#define EXPIRY_METRIC   "copse_tls_certificate_expiry_timestamp_seconds"

static void add_expiry(struct tls *serving, struct tls *calling, const char *side, struct buf *out)
{
    struct tls_expiry first = {TLS_NEVER, TLS_NEVER};
    if (serving != NULL)
        first = tls_verdict(serving, TLS_CERT).expiry;
    if (calling != NULL)
        tls_expiry_limit(&first, tls_verdict(calling, TLS_CERT).expiry);
    if (first.end_s != TLS_NEVER)
        metric_u64(out, EXPIRY_METRIC, side, (uint64_t)first.end_s);
}

static void add_expiries(const struct secure *s, struct buf *out)
{
    if (!secure_has_files(s))
        return;
    metric_head(
        out, EXPIRY_METRIC, "gauge",
        "When the first certificate in the files for clients or for peers expires, as Unix time.");
    add_expiry(s->clients, s->proxy_calls, "side=\"client\"", out);
    add_expiry(s->peers, s->calls, "side=\"peer\"", out);
}

static void add_renewals(const struct secure *s, struct buf *out)
{
    static const char name[] = "copse_tls_renewal_due";
    struct secure_verdicts list = secure_verdicts(s);
    metric_head(out, name, "gauge",
                "1 if a certificate or CA in this file expires soon, or cannot work.");
    if (list.n == 0)
        metric_u64(out, name, NULL, 0);
    for (unsigned i = 0; i < list.n; i++) {
        struct buf label = {0};
        buf_lit(&label, "file=\"");
        url_escape_path(&label, span_of(list.files[i].file)); /* a label cannot hold all bytes */
        buf_char(&label, '"');
        metric_u64(out, name, buf_cstr(&label),
                   list.files[i].expiry.soon_s != TLS_NEVER || tls_verdict_is_bad(&list.files[i]));
        buf_fini(&label);
    }
}

void metrics_add_process(void *secure, struct buf *out)
{
    metric_head(out, "copse_build_info", "gauge", "The version of copse that runs.");
    metric_u64(out, "copse_build_info", "version=\"" COPSE_VERSION "\"", 1);
    process_metrics(out);
    add_expiries(secure, out);
    add_renewals(secure, out);
}

void metrics_add(void *metrics, struct buf *out)
{
    struct metrics *m = metrics;
    metrics_add_process(m->secure, out);
    http_server_metrics(m->clients, out);
    peer_metrics(m->peer, out);
    if (m->logs->access == NULL && m->logs->audit == NULL)
        return;
    metric_head(out, "copse_log_dropped_total", "counter",
                "Lines dropped from the access log or audit log because the disk was too slow.");
    if (m->logs->access != NULL)
        metric_u64(out, "copse_log_dropped_total", "log=\"access\"",
                   linelog_dropped(m->logs->access));
    if (m->logs->audit != NULL)
        metric_u64(out, "copse_log_dropped_total", "log=\"audit\"",
                   linelog_dropped(m->logs->audit));
}

int metrics_start(struct metrics *m, const struct options *o, const struct listen_set *sockets,
                  const struct api *api, struct err *err)
{
    if (sockets->n == 0)
        return 0;
    struct http_server_conf conf = {.workers = 1,
                                    .listen_fds = sockets->fds,
                                    .listen_tls = sockets->tls,
                                    .listen_kept = sockets->given,
                                    .tls = m->secure->clients,
                                    .n_listen = sockets->n,
                                    .connections_max = CONNECTIONS_MAX,
                                    .descriptors_kept = DESCRIPTORS_FOR_FILES,
                                    .head_bytes = (unsigned)o->head_bytes,
                                    .idle_timeout_s = o->idle_timeout_s};
    int rv = http_server_new(&m->server, &conf, err);
    if (rv != 0)
        return rv;
    m->api = *api;
    m->api.health_only = true;
    rv = http_server_start(m->server, &m->api, err);
    if (rv == 0)
        return 0;
    http_server_stop(m->server);
    m->server = NULL;
    return rv;
}

void metrics_stop(struct metrics *m)
{
    if (m->server == NULL)
        return;
    http_server_drain(m->server, DRAIN_MS);
    http_server_stop(m->server);
    m->server = NULL;
}
