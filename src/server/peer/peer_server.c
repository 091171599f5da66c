/* peer_server: what httpd serves on the peer URLs. Frames go to the engine's mailbox, which takes
 * or drops them: nothing here waits for the engine. */
#include "base/descriptors.h"
#include "base/log.h"
#include "base/mem.h"
#include "net/call/call.h"
#include "server/peer/incoming_request.h"

#include <netinet/in.h>
#include <netinet/tcp.h>

/* Sockets inherit it from their listener. A peer whose machine has vanished is noticed soon; its
 * place is needed when it comes back. */
static void set_keepalive(int fd)
{
    int on = 1, idle_s = CALL_PROBE_IDLE_S, each_s = CALL_PROBE_INTERVAL_S;
    unsigned silence_ms = CALL_SILENCE_MS;

    (void)setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof(on));
    (void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &idle_s, sizeof(idle_s));
    (void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &each_s, sizeof(each_s));
    (void)setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &silence_ms, sizeof(silence_ms));
}

static void on_refused(void *server)
{
    struct peer_server *g = server;
    struct httpd_stats stats;

    httpd_stats(g->httpd, &stats);
    log_seldom(LOG_WARN, "peer.crowded", LOG_U("connections", stats.connections),
               LOG_S("do", "let only members and proxies reach the peer URLs"));
}

static void on_mail(struct httpd_worker *w, struct mail *first)
{
    for (struct mail *m = first, *next; m != NULL; m = next) {
        next = m->next;
        snapshot_receiver_credit(w->ctx, CP_CONTAINER_OF(m, struct piece, mail));
    }
}

static void on_pass(struct httpd_worker *w)
{
    struct peer_server *g = w->ctx;

    if (!w->draining)
        return;
    LIST_FOREACH (at, &w->conns) {
        httpd_close(CP_CONTAINER_OF(at, struct httpd_conn, place));
    }
    if (g->snapshot != NULL)
        snapshot_receiver_cut(g->snapshot);
}

static const struct httpd_service service = {
    .worker_bytes = sizeof(struct httpd_worker),
    .conn_bytes = sizeof(struct incoming_request),
    .on_head = incoming_request_on_head,
    .on_body = incoming_request_on_body,
    .on_end = incoming_request_on_end,
    .on_done = incoming_request_on_done,
    .on_second = incoming_request_on_second,
    .on_pass = on_pass,
    .on_mail = on_mail,
    .on_refused = on_refused,
};

int peer_server_start(struct peer_server **out, const struct peer_conf *conf, struct api *api,
                      struct stream_sender *streams, struct inbound *inbound, struct err *e)
{
    struct peer_server *g = mem_zalloc(sizeof(*g));
    struct httpd_conf httpd = {.service = &service,
                               .ctx = g,
                               .name = "peer",
                               .workers = 1,
                               .listen_fds = conf->listen_fds,
                               .listen_tls = conf->listen_tls,
                               .n_listen = conf->n_listen,
                               .tls = conf->tls,
                               .connections_max = LIMIT_PEER_CONNECTIONS,
                               .descriptors_kept = DESCRIPTORS_FOR_FILES,
                               .head_bytes = LIMIT_PEER_HEAD_BYTES,
                               .clock = conf->clock};
    int rc;

    g->conf = conf;
    g->api = api;
    g->streams = streams;
    g->inbound = inbound;
    for (unsigned i = 0; i < conf->n_listen; i++)
        set_keepalive(conf->listen_fds[i]);
    rc = httpd_new(&g->httpd, &httpd, e);
    if (rc == 0) {
        struct snapshot_writer_conf writer = {.snap_dir = conf->snap_dir,
                                              .io = conf->io,
                                              .engine = api->engine,
                                              .back = &httpd_worker(g->httpd, 0)->mailbox};

        rc = snapshot_writer_start(&g->writer, &writer, e);
    }
    if (rc == 0)
        rc = httpd_start(g->httpd, e);
    if (rc != 0)
        peer_server_stop(g);
    else
        *out = g;
    return rc;
}

void peer_server_stop(struct peer_server *g)
{
    if (g == NULL)
        return;
    if (g->httpd != NULL && !httpd_stop(g->httpd))
        return; /* the snapshot writer is stuck in the disk, and will post to it */
    snapshot_writer_stop(g->writer);
    httpd_free(g->httpd);
    mem_free(g);
}
