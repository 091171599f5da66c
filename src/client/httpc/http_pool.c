/* http_pool: libcurl keeps connections in a multi handle. So that a command needs only one
 * connection to a member, that handle goes from each user to the next. Whoever comes while it is in
 * use, as beside a stream, gets a new one. */
#include "base/mem.h"
#include "base/proto/libcurl_options.h"
#include "base/proto/limits.h"
#include "client/httpc/http_priv.h"

#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <signal.h>
#include <unistd.h>

#define FILES_SEEN 64 /* the client has few open */
/* Leaves a request some time to reach a member that has begun to stop. */
#define RECENT_MS (LIMIT_NEXT_REQUEST_MS - 50)

/* The sockets with which libcurl wakes itself are open in programs that we start, unless marked. */
static struct http_pool *pool_new(struct http *h)
{
    struct http_pool *pool = mem_alloc(sizeof(*pool));
    bool known[FILES_SEEN];

    for (int fd = 0; fd < FILES_SEEN; fd++)
        known[fd] = fcntl(fd, F_GETFD) >= 0;
    *pool = (struct http_pool){.http = h, .multi = curl_multi_init()};
    curl_multi_setopt(pool->multi, LIBCURL_MULTI_QUICK_EXIT, 1L);
    for (int fd = 0; fd < FILES_SEEN; fd++) {
        if (!known[fd] && fcntl(fd, F_GETFD) >= 0)
            (void)fcntl(fd, F_SETFD, FD_CLOEXEC);
    }
    return pool;
}

void http_pool_free(struct http_pool *pool)
{
    if (pool == NULL)
        return;
    curl_multi_cleanup(pool->multi);
    mem_free(pool->sockets);
    mem_free(pool);
}

/* If a connection fails after a change was sent, nobody knows whether that was made. A server or a
 * firewall may drop an idle connection at any time, so a change uses only one that has just worked.
 * Not every libcurl notices that the server has closed a connection, or has ended its TLS. */
static bool is_fit_for_change(int fd, const struct http_call *call)
{
    struct tcp_info info;
    socklen_t bytes = sizeof(info);

    if (poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, 0) != 0)
        return false;
    return call->keeps_connection || (getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &bytes) == 0 &&
                                      info.tcpi_last_data_recv <= RECENT_MS);
}

struct http_pool *http_pool_take(struct http *h, const struct http_call *call, unsigned kept_max)
{
    /* libcurl chooses among the connections, so all must be fit. */
    for (size_t i = 0; call->changes && h->pool != NULL && i < h->pool->socket_count; i++) {
        if (!is_fit_for_change(h->pool->sockets[i], call))
            http_disconnect(h);
    }

    struct http_pool *pool = h->pool != NULL ? h->pool : pool_new(h);

    h->pool = NULL;
    curl_multi_setopt(pool->multi, CURLMOPT_MAXCONNECTS, (long)kept_max);
    return pool;
}

void http_pool_give_back(struct http_pool *pool)
{
    if (pool->multi == NULL) {
        http_pool_free(pool);
        return;
    }
    http_disconnect(pool->http);
    pool->http->pool = pool;
}

void http_pool_add_socket(struct http_pool *pool, int fd)
{
    pool->sockets = mem_grow(pool->sockets, pool->socket_count, sizeof(*pool->sockets));
    pool->sockets[pool->socket_count++] = fd;
}

int http_pool_close_socket(void *ctx, curl_socket_t fd)
{
    struct http_pool *pool = ctx;

    for (size_t i = 0; i < pool->socket_count; i++) {
        if (pool->sockets[i] == fd)
            pool->sockets[i] = pool->sockets[--pool->socket_count];
    }
    http_early_save_unread(pool->http, fd);
    return close(fd);
}

/* SIGPIPE stays as it is. libcurl ignores it during the call, but a blocked one would be kept, and
 * would end the process afterwards. */
CURLMcode http_pool_perform(struct http_pool *pool, int *running)
{
    sigset_t blocked, before;

    sigfillset(&blocked);
    sigdelset(&blocked, SIGPIPE);
    pthread_sigmask(SIG_BLOCK, &blocked, &before);

    CURLMcode code = curl_multi_perform(pool->multi, running);

    pthread_sigmask(SIG_SETMASK, &before, NULL);
    return code;
}
