#include "server/proxy/proxy.h"

#include "base/descriptors.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/memory/memory_advice.h"
#include "base/memory/memory_budget.h"
#include "base/num.h"
#include "base/proto/limits.h"
#include "server/proxy/exchange.h"
#include "server/proxy/proxy_priv.h"

#include <errno.h>

#define DRAIN_MS 700 /* for what is under way when the proxy stops */

#define CLIENT_BYTES (52 * 1024U) /* of a client with full buffers, without --max-head-bytes */
#define TLS_BYTES    (56 * 1024U) /* more for each side that uses TLS */

static void on_asked(void *ctx)
{
    struct proxy *p = ctx;

    sem_post(&p->asked);
}

static void serve_waiting(struct proxy *p)
{
    p->is_open = true;
    LIST_FOREACH (at, &httpd_worker(p->httpd, 0)->conns) {
        struct httpd_conn *conn = CP_CONTAINER_OF(at, struct httpd_conn, place);

        if (conn->stage == HTTPD_WAITING)
            exchange_on_end(conn);
    }
}

/* There are two mails, one at a time: from proxy_start, and from proxy_open. */
static void on_mail(struct httpd_worker *w, struct mail *first)
{
    struct proxy *p = w->ctx;

    if (first == &p->open) {
        serve_waiting(p);
        return;
    }

    int rc = calls_attach(p->calls, w);

    if (rc == 0)
        rc = probe_attach(&p->probe, w);
    if (rc == 0)
        rc = member_list_start(p->members, w);
    if (rc != 0) {
        log_error("proxy.start", LOG_S("error", err_text(rc)),
                  LOG_S("do", "raise the limits of open files and threads (LimitNOFILE= and "
                              "TasksMax= under systemd)"));
        on_asked(p);
    }
}

static void on_pass(struct httpd_worker *w)
{
    struct proxy *p = w->ctx;

    uint64_t now_ns = w->draining ? clock_mono_ns(&clock_system) : 0;

    exchanges_tell_hangups(w);
    if (w->now_s > p->looks_until_s)
        w->look_ms = 0;
    if (w->draining && p->drain_ns == 0) {
        p->drain_ns = now_ns + DRAIN_MS * (uint64_t)NS_PER_MS;
        LIST_FOREACH_SAFE (at, tmp, &w->conns) {
            exchange_drain(CP_CONTAINER_OF(at, struct httpd_conn, place));
        }
    } else if (w->draining && now_ns >= p->drain_ns) {
        LIST_FOREACH_SAFE (at, tmp, &w->conns) {
            httpd_close(CP_CONTAINER_OF(at, struct httpd_conn, place));
        }
    }
}

static const char crowded_response[] =
    "HTTP/1.1 503 Service Unavailable\r\nContent-Type: application/json\r\n"
    "Content-Length: 45\r\nConnection: close\r\n\r\n"
    "{\"message\":\"httpproxy: too many connections\"}";

static void on_refused(void *ctx)
{
    (void)ctx;
    log_seldom(LOG_WARN, "proxy.crowded", LOG_S("effect", "new connections get HTTP 503"),
               LOG_S("do", "raise --max-connections or the limit of open files, "
                           "or " MEMORY_ADVICE_FOR("the proxy")));
}

static const struct httpd_service service = {
    .worker_bytes = sizeof(struct httpd_worker),
    .conn_bytes = sizeof(struct exchange),
    .on_head = exchange_on_head,
    .on_body = exchange_on_body,
    .on_end = exchange_on_end,
    .on_room = exchange_on_room,
    .on_done = exchange_on_done,
    .on_hangup = exchange_on_hangup,
    .on_second = exchange_on_second,
    .on_pass = on_pass,
    .on_mail = on_mail,
    .on_refused = on_refused,
};

static bool expects_tls(const struct peer_trust *t)
{
    return t->tls != NULL || t->anybody || (t->ca_file != NULL && t->ca_file[0] != '\0');
}

/* Each client may need a connection to a member. */
static unsigned clients_max(const struct proxy_conf *conf)
{
    unsigned files = descriptors_max(0);
    unsigned usable =
        files > 2 * DESCRIPTORS_NOT_CLIENTS ? files - DESCRIPTORS_NOT_CLIENTS : files / 2;
    unsigned fit = usable / 2;
    uint64_t spare_bytes = num_excess(memory_spare(conf->memory_bytes, 0), conf->bodies_bytes);
    uint64_t each_bytes = CLIENT_BYTES + conf->head_bytes + (conf->tls != NULL ? TLS_BYTES : 0) +
                          (expects_tls(&conf->to_clients) ? TLS_BYTES : 0);

    return (unsigned)num_min(num_min(fit, conf->connections_max), spare_bytes / each_bytes);
}

static int prepare(struct proxy *p, struct err *e)
{
    const struct proxy_conf *conf = &p->conf;
    struct member_list_conf members = {.trust = &p->conf.to_peers,
                                       .data_dir = conf->data_dir,
                                       .named_urls = conf->named_urls,
                                       .n_named_urls = conf->n_named_urls,
                                       .asked = on_asked,
                                       .ctx = p};
    struct httpd_conf httpd = {.service = &service,
                               .ctx = p,
                               .name = "proxy",
                               .workers = 1,
                               .listen_fds = conf->listen_fds,
                               .listen_tls = conf->listen_tls,
                               .listen_kept = conf->listen_kept,
                               .n_listen = conf->n_listen,
                               .tls = conf->tls,
                               .connections_max = conf->connections_max,
                               .descriptors_kept = DESCRIPTORS_NOT_CLIENTS,
                               .idle_timeout_s = conf->idle_timeout_s,
                               .answers_last = true,
                               .crowded_response = crowded_response,
                               .head_bytes = conf->head_bytes};
    int rc = calls_new(&p->calls, &p->own, e);

    members.calls = p->calls;
    if (rc == 0)
        rc = member_list_new(&p->members, &members, conf->peer_urls, conf->n_peer_urls, e);
    p->probe = (struct probe){
        .calls = p->calls, .trust = &p->conf.to_clients, .members = p->members, .timer_fd = -1};
    return rc == 0 ? httpd_new(&p->httpd, &httpd, e) : rc;
}

static void proxy_free(struct proxy *p)
{
    httpd_free(p->httpd);
    member_list_free(p->members);
    probe_fini(&p->probe);
    calls_free(p->calls);
    sem_destroy(&p->asked);
    mem_free(p);
}

int proxy_start(struct proxy **out, const struct proxy_conf *conf, struct err *e)
{
    struct proxy *p = mem_zalloc(sizeof(*p));

    p->begin.kind = p->open.kind = 1;
    p->conf = *conf;
    p->conf.connections_max = clients_max(conf);
    sem_init(&p->asked, 0, 0);
    addresses_take(&p->own, conf->listen_fds, conf->n_listen);
    addresses_take(&p->metrics, conf->metrics_fds, conf->n_metrics);

    int rc = prepare(p, e);

    if (rc == 0)
        rc = httpd_start(p->httpd, e);
    if (rc != 0) {
        proxy_free(p);
        return rc;
    }
    mailbox_post_chain(&httpd_worker(p->httpd, 0)->mailbox, &p->begin);
    while (sem_wait(&p->asked) < 0 && errno == EINTR)
        ;
    *out = p;
    return 0;
}

void proxy_open(struct proxy *p)
{
    mailbox_post_chain(&httpd_worker(p->httpd, 0)->mailbox, &p->open);
}

void proxy_stop(struct proxy *p)
{
    httpd_drain(p->httpd);
    if (httpd_stop(p->httpd))
        proxy_free(p);
}
