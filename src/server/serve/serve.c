#include "server/serve/serve.h"

#include "api/api.h"
#include "api/keys/listing_cache.h"
#include "api/status/diagnosis.h"
#include "base/descriptors.h"
#include "base/log.h"
#include "base/num.h"
#include "base/proto/limits.h"
#include "cluster/engine/engine.h"
#include "server/clients/http_server.h"
#include "server/serve/bootstrap.h"
#include "server/serve/catch_up.h"
#include "server/serve/discover.h"
#include "server/serve/early.h"
#include "server/serve/listeners.h"
#include "server/serve/logs.h"
#include "server/serve/metrics.h"
#include "server/serve/options.h"
#include "server/serve/peers.h"
#include "server/serve/preflight.h"
#include "server/serve/proxy_start.h"
#include "server/serve/resources.h"
#include "server/serve/secure.h"
#include "base/systemd.h"
#include "server/serve/version.h"
#include "storage/disk/datadir.h"
#include "storage/disk/etcd_dir.h"
#include "storage/disk/waldir.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define EXIT_FAILED 1
#define EXIT_USAGE  2
#define STATUS_S    5   /* between two words to the service manager */
#define DRAIN_MS    700 /* a stop takes less than a second */

struct server {
    struct options options;
    struct datadir dir;
    struct bootstrap bootstrap;
    struct clock clock;
    struct resources resources;
    struct engine *engine;
    struct api api;
    struct guard *guard;
    struct http_server *http;
    struct peers peers;
    struct secure secure;
    struct metrics metrics;
    struct logs logs;
    struct systemd systemd;
    struct early early;
    struct activated activated;
    struct listeners listeners;
    struct proxy *proxy; /* not NULL: this is no member, and there is no engine */
    uint64_t turns;      /* of the engine, when the watchdog was last told */
    bool has_moved;      /* the log has said so */
};

/* Each connection is a descriptor. */
static void warn_of_few_descriptors(unsigned limit)
{
    if (limit < DESCRIPTORS_PLENTY)
        log_warn("server.few_descriptors", LOG_U("limit", limit),
                 LOG_S("effect", "a few clients at a time; the others get 503"),
                 LOG_S("do", "raise the limit of open files: ulimit -n, or LimitNOFILE= of the "
                             "unit"));
}

/* The data directory wins over --initial-cluster. That surprises whoever has tried a single server
 * on this machine before setting up a cluster. */
static void warn_of_old_data(const struct server *s)
{
    const struct initial_cluster *initial = &s->bootstrap.initial;
    struct engine_figures f;

    if (initial->n < 2 || initial->cluster_id == s->bootstrap.cluster_id || s->bootstrap.joins ||
        strcmp(s->options.initial_cluster_state, "new") != 0)
        return;
    engine_figures(s->engine, &f);
    if (f.now[FIGURE_VOTERS] + f.now[FIGURE_STANDBYS] == 1)
        log_warn("member.alone", LOG_S("dir", s->options.data_dir),
                 LOG_S("reason", "the data directory holds a cluster of one member from an earlier "
                                 "run, so --initial-cluster is ignored"),
                 LOG_S("do", "to join the members that it names, stop this server, move the "
                             "folder member out of that directory, and start again"));
}

static void warn_of_new_address(struct server *s)
{
    struct buf message = {0}, remedy = {0};
    if (s->engine == NULL || s->has_moved || !diagnosis_has_moved(&s->api, &message, &remedy))
        return;
    s->has_moved = true;
    log_warn("member.moved", LOG_S("reason", buf_cstr(&message)), LOG_S("do", buf_cstr(&remedy)));
    buf_fini(&message);
    buf_fini(&remedy);
}

/* Slow readers must not fill the memory: the replies that are kept for them get a quarter of it. */
static size_t bodies_bytes(const struct server *s)
{
    return num_min(num_max(s->resources.memory.limit_bytes / 4, LIMIT_FORM_BYTES),
                   LIMIT_BODIES_BYTES);
}

/* The signals that mean something to the server wait for sigwait; threads made later inherit the
 * mask. */
static void block_signals(sigset_t *set)
{
    sigemptyset(set);
    sigaddset(set, SIGTERM);
    sigaddset(set, SIGINT);
    sigaddset(set, SIGHUP);
    pthread_sigmask(SIG_BLOCK, set, NULL);
    signal(SIGPIPE, SIG_IGN);
}

static void on_turn_end(void *server, uint64_t index)
{
    struct server *s = server;
    http_server_turn_end(s->http, index);
}

/* A removed member stops as on SIGTERM, with status 0: a service manager that restarts on failure
 * must not start it again. */
static void on_removed(void *server)
{
    (void)server;
    kill(getpid(), SIGTERM);
}

static void keep_founding(void *server, uint64_t id)
{
    struct server *s = server;
    peers_keep_founding(&s->peers, &s->dir, id);
}

static uint64_t connected_ns(void *peer, uint64_t id)
{
    return peer_connected_ns(peer, id);
}

static enum peer_refusal refusal(void *peer, uint64_t id)
{
    return peer_refusal(peer, id);
}

static int start_engine(struct server *s, struct err *e)
{
    const struct options *o = &s->options;
    const struct bootstrap *b = &s->bootstrap;
    s->peers.memory = &s->resources.memory;
    int rv = peers_start(&s->peers, &s->dir, &s->secure, &s->listeners.peers, b->cluster_id,
                         b->member_id, e);
    if (rv != 0)
        return rv;
    struct engine_conf conf = {.dir = &s->dir,
                               .cluster_id = b->cluster_id,
                               .member_id = b->member_id,
                               .founding_id = s->peers.founding_id,
                               .joins = b->joins,
                               .n_founders = b->n_founders,
                               .founders = b->founders,
                               .force_new = o->force_new_cluster,
                               .root_hash = span_of(o->auth_root_hash),
                               .wire = peer_wire(s->peers.peer),
                               .name = span_of(o->name),
                               .peer_urls = o->advertise_peer.text,
                               .n_peer_urls = o->advertise_peer.n,
                               .client_urls = o->advertise_client.text,
                               .n_client_urls = o->advertise_client.n,
                               .heartbeat_ms = o->heartbeat_ms,
                               .election_ms = o->election_ms,
                               .snapshot_count = o->snapshot_count,
                               .history_events = o->history_events,
                               .history_bytes = o->history_bytes,
                               .memory = &s->resources.memory,
                               .version = COPSE_VERSION,
                               .clock = &s->clock,
                               .io = &diskio_system,
                               .turn_end = on_turn_end,
                               .removed = on_removed,
                               .keep_founding = keep_founding,
                               .ctx = s};
    return engine_start(&s->engine, &conf, e);
}

static int start_proxy(struct server *s, const struct buf *peer_urls, struct err *e)
{
    int rv = proxy_start_from(&s->proxy, &s->options, &s->activated, peer_urls, bodies_bytes(s),
                              s->resources.memory.limit_bytes, &s->secure, &s->listeners, e);
    if (rv == 0) {
        discover_end(&s->options);
        early_end(&s->early);
        return 0;
    }
    listeners_close(&s->listeners);
    secure_stop(&s->secure);
    return rv;
}

static void stop_proxy(struct server *s)
{
    proxy_stop(s->proxy);
    listeners_close(&s->listeners);
    secure_stop(&s->secure);
}

/* Up the ladder: who this is, lock, certificates, sockets, HTTP server, the way to the peers,
 * engine, listeners open. */
static int server_start(struct server *s, struct err *e)
{
    const struct options *o = &s->options;
    struct buf proxied = {0};
    int rv = etcd_dir_refuse(o->data_dir, e);
    if (rv == 0)
        rv = waldir_settle(o->data_dir, o->wal_dir, e);
    if (rv == 0)
        rv = discover_members(&s->options, &s->systemd, &s->activated, &proxied, e);
    bool is_proxy = rv == 0 && proxied.len > 0;
    if (is_proxy)
        rv = start_proxy(s, &proxied, e);
    buf_fini(&proxied);
    if (is_proxy)
        return rv;
    if (rv == 0)
        rv = bootstrap_begin(&s->bootstrap, o, e);
    if (rv == 0)
        rv = datadir_open(&s->dir, o->data_dir, e);
    if (rv != 0)
        goto forget;
    rv = secure_start(&s->secure, o, e);
    if (rv == 0)
        rv = guard_new(&s->guard, e);
    if (rv == 0)
        rv = listeners_open(&s->listeners, o, &s->activated, e);
    if (rv != 0)
        goto close_sockets;
    size_t bodies = bodies_bytes(s);
    struct http_server_conf conf = {.workers = o->workers,
                                    .bodies_bytes = bodies,
                                    .memory = &s->resources.memory,
                                    .listen_fds = s->listeners.clients.fds,
                                    .listen_tls = s->listeners.clients.tls,
                                    .listen_kept = s->listeners.clients.given,
                                    .n_listen = s->listeners.clients.n,
                                    .tls = s->secure.clients,
                                    .cert_is_user = o->client_tls.cert_auth,
                                    .connections_max = o->connections_max,
                                    .descriptors_kept = DESCRIPTORS_NOT_CLIENTS,
                                    .cors = o->cors,
                                    .host_names = o->host_whitelist,
                                    .watchers_max = o->watchers_max,
                                    .head_bytes = (unsigned)o->head_bytes,
                                    .idle_timeout_s = o->idle_timeout_s,
                                    .access_log = s->logs.access,
                                    .audit_log = s->logs.audit};
    rv = http_server_new(&s->http, &conf, e);
    if (rv != 0)
        goto close_sockets;
    rv = start_engine(s, e);
    if (rv != 0)
        goto stop_http;
    (void)resources_measure(&s->resources, s->engine, &s->dir, &s->secure);
    warn_of_old_data(s);
    discover_end(o);
    early_end(&s->early); /* whoever is let in from here on is not cut off */
    s->metrics.clients = s->http;
    struct metrics_conf mc = {.options = o,
                              .engine = s->engine,
                              .secure = &s->secure,
                              .sockets = &s->listeners.metrics,
                              .logs = &s->logs,
                              .peer = s->peers.peer,
                              .guard = s->guard};
    rv = metrics_start(&s->metrics, &mc, e);
    if (rv != 0)
        goto stop_engine;
    uint64_t least_spare_bytes = memory_spare(s->resources.memory.limit_bytes, UINT64_MAX);
    s->api = (struct api){.engine = s->engine,
                          .memory = &s->resources.memory,
                          .guard = s->guard,
                          .guest_open = strcmp(o->auth_guest, "open") == 0,
                          .needs_accounts = o->auth_root_hash[0] != '\0',
                          .listing_bytes = bodies / 4 < LIMIT_LISTING_BYTES ? bodies / 4 : 0,
                          .listings = listing_cache_new(least_spare_bytes / SHARE_LISTINGS),
                          .quorum_reads = o->quorum_reads,
                          .strict_reconfig = o->strict_reconfig,
                          .connected_ns = connected_ns,
                          .not_called = peers_not_called,
                          .refusal = refusal,
                          .peers = s->peers.peer,
                          .listen_peer_urls = o->listen_peer_urls,
                          .peer_urls = o->advertise_peer.text,
                          .client_url = o->advertise_client.text[0],
                          .metrics = metrics_add,
                          .metrics_ctx = &s->metrics,
                          .caught_up_index = API_NOT_CAUGHT_UP};
    if (OPTIONS_GIVEN(o, initial_advertise_peer_urls))
        s->api.n_peer_urls = o->advertise_peer.n;
    rv = peers_open(&s->peers, &s->api, e);
    if (rv == 0)
        rv = http_server_start(s->http, &s->api, e);
    if (rv == 0)
        return 0;
    peers_close(&s->peers);
    metrics_stop(&s->metrics);
stop_engine:
    engine_stop(s->engine);
stop_http:
    http_server_stop(s->http);
close_sockets:
    peers_stop(&s->peers);
    listeners_close(&s->listeners);
    guard_free(s->guard);
    listing_cache_free(s->api.listings);
    secure_stop(&s->secure);
    datadir_close(&s->dir);
forget:
    bootstrap_end(&s->bootstrap);
    return rv;
}

/* Down again, in the opposite order; what is in flight is answered first. */
static void server_stop(struct server *s)
{
    if (s->proxy != NULL) {
        stop_proxy(s);
        return;
    }
    http_server_drain(s->http, DRAIN_MS);
    guard_end(s->guard); /* whoever waits for it is answered that the server stops */
    engine_hand_over(s->engine);
    metrics_stop(&s->metrics);
    peers_close(&s->peers);
    engine_halt(s->engine); /* its last turns still speak to the HTTP server and to the peers */
    peers_stop(&s->peers);
    guard_join(s->guard);      /* its threads speak to the HTTP server to their end */
    http_server_stop(s->http); /* waits for what the guard has, too */
    guard_free(s->guard);
    listing_cache_free(s->api.listings);
    listeners_close(&s->listeners);
    secure_stop(&s->secure);
    datadir_close(&s->dir);
    bootstrap_end(&s->bootstrap);
}

/* What the service manager is told: how it stands, and that the engine still takes turns. */
static void tell_manager(struct server *s)
{
    struct engine_figures f;
    if (s->systemd.fd < 0)
        return;
    if (s->proxy != NULL) {
        systemd_tell(&s->systemd, "STATUS=serving as a proxy\nWATCHDOG=1");
        return;
    }
    engine_figures(s->engine, &f);
    systemd_tell(&s->systemd, "STATUS=%s, index %llu",
                 f.log_full                     ? "serving reads only: no room for the log"
                 : f.now[FIGURE_IS_LEADER]      ? "serving as leader"
                 : engine_has_leader(s->engine) ? "serving as follower"
                                                : "serving without a leader",
                 (unsigned long long)f.now[FIGURE_APPLIED]);
    if (s->systemd.watchdog_ns == 0)
        return;
    if (f.now[FIGURE_TURNS] != s->turns)
        systemd_tell(&s->systemd, "WATCHDOG=1");
    s->turns = f.now[FIGURE_TURNS];
    engine_poke(s->engine); /* for the next time */
}

/* Nanoseconds until something is to be looked at. */
static uint64_t next_look_ns(const struct server *s)
{
    uint64_t ns = secure_has_files(&s->secure) ? SECURE_LOOK_S * (uint64_t)NS_PER_S : 0;
    if (s->logs.rotates)
        ns = LOGS_LOOK_S * (uint64_t)NS_PER_S;
    if (ns == 0)
        ns = STATUS_S * (uint64_t)NS_PER_S;
    if (s->systemd.watchdog_ns > 0 && s->systemd.watchdog_ns / 3 < ns)
        ns = s->systemd.watchdog_ns / 3;
    return ns;
}

/* Until a signal comes that ends the server; SIGHUP has the files read and opened again. */
static int next_end(struct server *s, const sigset_t *set)
{
    uint64_t look_ns = next_look_ns(s), looked_ns = clock_mono_ns(&s->clock);
    tell_manager(s);
    if (s->engine != NULL && engine_has_leader(s->engine)) /* else the others may still call */
        warn_of_new_address(s);
    for (;;) {
        uint64_t ns = num_excess(look_ns, clock_mono_ns(&s->clock) - looked_ns);
        if (s->engine != NULL) {
            catch_up_in_background(&s->api);
            ns = num_min(ns, resources_measure(&s->resources, s->engine, &s->dir, &s->secure));
        }
        const struct timespec wait = {.tv_sec = (time_t)(ns / (uint64_t)NS_PER_S),
                                      .tv_nsec = (long)(ns % (uint64_t)NS_PER_S)};
        int sig = sigtimedwait(set, NULL, &wait);
        if (sig == SIGTERM || sig == SIGINT)
            return sig;
        if (sig != SIGHUP && clock_mono_ns(&s->clock) - looked_ns < look_ns)
            continue;
        looked_ns = clock_mono_ns(&s->clock);
        tell_manager(s);
        warn_of_new_address(s);
        secure_refresh(&s->secure, sig == SIGHUP);
        logs_rotate(&s->logs);
        if (sig != SIGHUP)
            continue;
        logs_reopen(&s->logs);
        log_info("server.reread", LOG_S("signal", "SIGHUP"));
    }
}

static void wait_for_end(struct server *s, const sigset_t *set)
{
    int sig = next_end(s, set);
    log_info("server.stopping", LOG_S("signal", sig == SIGTERM ? "SIGTERM" : "SIGINT"));
    systemd_tell(&s->systemd, "STOPPING=1\nSTATUS=answering what is under way");
    signal(SIGTERM, SIG_DFL); /* a second one ends it at once */
    signal(SIGINT, SIG_DFL);
    pthread_sigmask(SIG_UNBLOCK, set, NULL);
}

/* From the settings to the end. */
static int run(struct server *s, struct err *e)
{
    sigset_t ends;
    unsigned descriptors = descriptors_raise();
    s->clock = clock_system;
    if (!clock_may_ask_sync())
        s->clock.is_synced = NULL;
    block_signals(&ends);
    int rv = resources_start(&s->resources, &s->options, e);
    if (rv == 0)
        rv = logs_start(&s->logs, &s->options, e);
    if (rv != 0)
        return rv;
    warn_of_few_descriptors(descriptors);
    resources_warn(&s->resources);
    systemd_start(&s->systemd);
    systemd_tell(&s->systemd, "STATUS=reading log and snapshots");
    rv = systemd_sockets(&s->activated, e);
    if (rv == 0)
        rv = early_begin(&s->early, &s->systemd, e);
    if (rv == 0)
        rv = server_start(s, e);
    early_end(&s->early);
    if (rv == 0) {
        options_warn(&s->options);
        log_info("server.serving", LOG_S("version", COPSE_VERSION), LOG_S("name", s->options.name),
                 LOG_S("urls", s->options.listen_client_urls), LOG_S("dir", s->options.data_dir));
        systemd_tell(&s->systemd, "READY=1");
        wait_for_end(s, &ends);
        server_stop(s);
        log_info("server.stopped");
    } else {
        systemd_tell(&s->systemd, "STATUS=%.200s", e->text);
    }
    systemd_stop(&s->systemd);
    logs_stop(&s->logs);
    return rv;
}

static int fail(const struct err *e, int code)
{
    fprintf(stderr, "copse: %s\n", e->text);
    return code;
}

/* Prints the settings as they were given, if a server would start with them. */
static int print_config(struct options *o, struct err *e)
{
    char *text = NULL;
    size_t n;
    FILE *f = open_memstream(&text, &n);
    CP_ASSERT(f != NULL);
    options_print(o, f);
    CP_ASSERT(fclose(f) == 0);
    struct resources resources;
    int rv = options_check(o, e);
    if (rv == 0)
        rv = resources_start(&resources, o, e);
    if (rv == 0)
        rv = preflight(o, e);
    if (rv == 0)
        fputs(text, stdout);
    free(text);
    return rv;
}

static int exit_code(const struct err *e)
{
    return e->code == ERR_USAGE ? EXIT_USAGE : EXIT_FAILED;
}

void serve_main(int argc, char **argv)
{
    struct server s = {.dir = {.n_locks = 0}};
    struct err e = {.code = 0};
    int code = 0;
    if (options_read(&s.options, argc, argv, &e) != 0)
        code = fail(&e, EXIT_USAGE);
    else if (s.options.help)
        options_help(stdout, "copse");
    else if (s.options.version)
        version_print(stdout);
    else if (s.options.print_config)
        code = print_config(&s.options, &e) == 0 ? 0 : fail(&e, exit_code(&e));
    else if (run(&s, &e) != 0)
        code = fail(&e, exit_code(&e));
    bool written = ferror(stdout) == 0;
    if ((fclose(stdout) != 0 || !written) && code == 0) {
        (void)err_set(&e, -EIO, "the output could not be written");
        code = fail(&e, EXIT_FAILED);
    }
    options_fini(&s.options);
    exit(code); /* not back: the engine was left, and from here it can still be reached */
}
