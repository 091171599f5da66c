/* http_server: start, drain and stop. */
#include "base/log.h"
#include "base/mem.h"
#include "base/memory/memory_advice.h"
#include "base/num.h"
#include "server/clients/host.h"
#include "server/clients/worker.h"

#include <inttypes.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

/* So many connections that do not watch get in even when memory ends, unless a quarter of those
 * that fit is less: somebody has to delete keys. */
#define WRITERS_WITHOUT_MEMORY 256

static const char crowded[] = "HTTP/1.1 503 Service Unavailable\r\n"
                              "Content-Type: text/plain; charset=utf-8\r\n"
                              "Connection: close\r\n"
                              "Content-Length: 21\r\n"
                              "\r\n"
                              "too many connections\n";

unsigned http_server_count_workers(unsigned asked)
{
    long n = asked > 0 ? (long)asked : sysconf(_SC_NPROCESSORS_ONLN);

    if (asked == 0 && n < 2)
        n = 2;
    return n > WORKERS_MAX ? WORKERS_MAX : (unsigned)n;
}

static size_t connections_that_fit(const struct http_server *s)
{
    return memory_share(s->conf.memory, SHARE_CONNECTIONS) / s->connection_bytes;
}

static size_t watches_that_fit(const struct http_server *s)
{
    return num_excess(connections_that_fit(s) / 4 * 3,
                      atomic_load(&s->path_bytes) / s->connection_bytes);
}

size_t http_server_connections_limit(const struct http_server *s)
{
    return num_min(s->conf.connections_max, connections_that_fit(s));
}

size_t http_server_watches_limit(const struct http_server *s)
{
    return num_min(num_min(s->conf.watchers_max, s->conf.connections_max), watches_that_fit(s));
}

bool http_server_is_full(const struct http_server *s, unsigned connections)
{
    size_t fit = connections_that_fit(s);
    size_t writers = num_excess(connections, atomic_load(&s->watches));

    return writers >= num_min(WRITERS_WITHOUT_MEMORY, fit / 4) &&
           (connections >= fit || memory_is_exhausted(s->conf.memory));
}

bool http_server_fits_watch(const struct http_server *s, unsigned watches)
{
    if (watches < watches_that_fit(s) &&
        (watches < WRITERS_WITHOUT_MEMORY || !memory_is_exhausted(s->conf.memory)))
        return true;
    log_seldom(LOG_WARN, "http.crowded", LOG_S("effect", "new watches are refused"),
               LOG_S("do", MEMORY_ADVICE));
    return false;
}

int http_server_new(struct http_server **out, const struct http_server_conf *conf, struct err *e)
{
    unsigned n = http_server_count_workers(conf->workers);
    struct http_server *s = mem_zalloc(sizeof(*s));
    pthread_condattr_t attr;
    int rc;

    s->conf = *conf;
    s->api = conf->api;
    if (s->conf.connections_max == 0)
        s->conf.connections_max = LIMIT_CONNECTIONS;
    if (s->conf.head_bytes == 0)
        s->conf.head_bytes = LIMIT_HEAD_BYTES;
    if (s->conf.watchers_max == 0)
        s->conf.watchers_max = s->conf.connections_max;
    if (s->conf.idle_timeout_s == 0)
        s->conf.idle_timeout_s = LIMIT_IDLE_S;
    if (host_allowed(conf->host_names, SPAN("")))
        s->conf.host_names = NULL; /* every name is */
    s->connection_bytes = httpd_connection_bytes(s->conf.head_bytes, conf->tls != NULL);
    shared_pins_init(&s->shared_pins);
    pthread_mutex_init(&s->lock, NULL);
    pthread_condattr_init(&attr);
    pthread_condattr_setclock(&attr, CLOCK_MONOTONIC);
    pthread_cond_init(&s->settle, &attr);
    pthread_condattr_destroy(&attr);

    struct httpd_conf httpd = {.service = &client_service,
                               .ctx = s,
                               .name = "http",
                               .workers = n,
                               .listen_fds = conf->listen_fds,
                               .listen_tls = conf->listen_tls,
                               .listen_kept = conf->listen_kept,
                               .n_listen = conf->n_listen,
                               .tls = conf->tls,
                               .connections_max = s->conf.connections_max,
                               .memory = conf->memory,
                               .descriptors_kept = conf->descriptors_kept,
                               .idle_timeout_s = s->conf.idle_timeout_s,
                               .head_bytes = s->conf.head_bytes,
                               .crowded_response = crowded,
                               .answers_last = true};

    rc = httpd_new(&s->httpd, &httpd, e);
    if (rc != 0) {
        http_server_stop(s);
        return rc;
    }
    for (; s->n_workers < n; s->n_workers++) {
        struct httpd_worker *w = httpd_worker(s->httpd, s->n_workers);

        s->workers[s->n_workers] = CP_CONTAINER_OF(w, struct worker, loop);
        worker_init(s->workers[s->n_workers], s);
    }
    *out = s;
    return 0;
}

int http_server_start(struct http_server *s, struct api *api, struct err *e)
{
    CP_ASSERT(!s->started);
    s->api = api;
    snprintf(s->cluster_id, sizeof(s->cluster_id), "%" PRIx64, engine_cluster_id(api->engine));

    int rc = httpd_start(s->httpd, e);

    s->started = rc == 0;
    return rc;
}

/* Waits until each worker is at least as far as STEP, at most until UNTIL (NULL: it cannot take
 * long). */
static bool wait_settled(struct http_server *s, enum settled step, const struct timespec *until)
{
    int rc = 0;

    pthread_mutex_lock(&s->lock);
    while (s->n_settled[step] < s->n_workers && rc == 0)
        rc = until != NULL ? pthread_cond_timedwait(&s->settle, &s->lock, until)
                           : pthread_cond_wait(&s->settle, &s->lock);
    pthread_mutex_unlock(&s->lock);
    return rc == 0;
}

void http_server_drain(struct http_server *s, unsigned grace_ms)
{
    struct timespec until;

    if (!s->started || s->draining)
        return;
    s->draining = true;
    clock_gettime(CLOCK_MONOTONIC, &until);
    until.tv_sec += grace_ms / 1000;
    until.tv_nsec += (long)(grace_ms % 1000) * NS_PER_MS;
    if (until.tv_nsec >= NS_PER_S) {
        until.tv_sec++;
        until.tv_nsec -= NS_PER_S;
    }
    httpd_drain(s->httpd);
    if (wait_settled(s, SETTLED_ALL, &until))
        return;
    log_warn(
        "http.drain", LOG_S("text", "stopped waiting for open requests"),
        LOG_S("do", "if this recurs, other than after the removal of this member, check the disk"));
    atomic_store(&s->cut, true);
    (void)wait_settled(s, SETTLED_CUT, NULL);
}

void http_server_stop(struct http_server *s)
{
    if (s->httpd != NULL && !httpd_stop(s->httpd))
        return; /* the engine may still call back */
    for (unsigned i = 0; i < s->n_workers; i++)
        worker_fini(s->workers[i]);
    httpd_free(s->httpd);
    pthread_cond_destroy(&s->settle);
    pthread_mutex_destroy(&s->lock);
    shared_pins_fini(&s->shared_pins);
    mem_free(s);
}

const char *http_server_library_version(void)
{
    return httpd_library_version();
}
