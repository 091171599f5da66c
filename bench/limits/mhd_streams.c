/* mhd_streams PORT: how fast libmicrohttpd alone sends an event to many streams. Each PUT becomes
 * an event for every GET with a query, in the bytes that copse sends. Nothing is stored on disk.
 *
 * As in copse, each processor has a thread that runs the library from its own loop. A stream is a
 * response with a content reader. It is suspended while it has nothing to send. */
#include <arpa/inet.h>
#include <microhttpd.h>
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

/* It may run with a newer library than it was built with. */
#if MHD_VERSION < 0x01000000
#define MHD_USE_NO_THREAD_SAFETY (1U << 19)
#endif

#define WORKERS_MAX 16
#define EVENTS_KEPT 1024 /* the load's writers wait for all streams, so none lags that far */
#define NODE_BYTES  256
#define FORM        "value="

struct event {
    size_t len;
    char json[2 * NODE_BYTES + 64];
};

struct request {
    struct MHD_Connection *mhd;
    struct worker *worker;
    struct request *next_suspended;
    size_t next_event;
    size_t body_len;
    char body[128];
};

struct worker {
    struct MHD_Daemon *daemon;
    int wake_fd;
    struct request *suspended;
};

static struct worker workers[WORKERS_MAX];
static long n_workers;
static struct event events[EVENTS_KEPT];
static atomic_size_t n_events;

static _Noreturn void fail(const char *text)
{
    fprintf(stderr, "mhd_streams: %s\n", text);
    _exit(EXIT_FAILURE);
}

static struct event *publish(const char *key, const char *value)
{
    static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
    static char previous[NODE_BYTES] = "{}";
    char node[NODE_BYTES];

    pthread_mutex_lock(&lock);
    size_t index = n_events + 1;
    struct event *e = &events[n_events % EVENTS_KEPT];
    snprintf(node, sizeof(node),
             "{\"key\":\"%.32s\",\"value\":\"%s\",\"modifiedIndex\":%zu,\"createdIndex\":%zu}", key,
             value, index, index);
    e->len = (size_t)snprintf(e->json, sizeof(e->json),
                              "{\"action\":\"set\",\"node\":%s,\"prevNode\":%s}\n", node, previous);
    memcpy(previous, node, sizeof(node));
    n_events++;
    pthread_mutex_unlock(&lock);
    for (long i = 0; i < n_workers; i++) {
        if (eventfd_write(workers[i].wake_fd, 1) < 0)
            fail("cannot wake a thread");
    }
    return e;
}

static ssize_t read_stream(void *request, uint64_t position, char *out, size_t max)
{
    struct request *r = request;

    (void)position;
    if (r->next_event == n_events) {
        MHD_suspend_connection(r->mhd);
        r->next_suspended = r->worker->suspended;
        r->worker->suspended = r;
        return 0;
    }
    const struct event *e = &events[r->next_event++ % EVENTS_KEPT];
    if (e->len > max)
        return MHD_CONTENT_READER_END_WITH_ERROR;
    memcpy(out, e->json, e->len);
    return (ssize_t)e->len;
}

static struct MHD_Response *response_to(struct request *r, const char *method, const char *url)
{
    if (strcmp(method, "PUT") == 0) {
        const char *key = strrchr(url, '/');
        struct event *e = publish(key != NULL ? key : url, r->body + strlen(FORM));

        return MHD_create_response_from_buffer(e->len, e->json, MHD_RESPMEM_MUST_COPY);
    }
    if (MHD_get_connection_values(r->mhd, MHD_GET_ARGUMENT_KIND, NULL, NULL) == 0)
        return MHD_create_response_from_buffer(0, NULL, MHD_RESPMEM_PERSISTENT);
    r->next_event = n_events;
    return MHD_create_response_from_callback(MHD_SIZE_UNKNOWN, 1, read_stream, r, NULL);
}

static enum MHD_Result on_access(void *worker, struct MHD_Connection *c, const char *url,
                                 const char *method, const char *version, const char *data,
                                 size_t *size, void **request)
{
    struct request *r = *request;

    (void)version;
    if (r == NULL) { /* a response in the first call would close the connection */
        *request = r = calloc(1, sizeof(*r));
        if (r == NULL)
            return MHD_NO;
        r->mhd = c;
        r->worker = worker;
        return MHD_YES;
    }
    if (*size > 0) {
        if (*size >= sizeof(r->body) - r->body_len)
            return MHD_NO;
        memcpy(r->body + r->body_len, data, *size);
        r->body_len += *size;
        *size = 0;
        return MHD_YES;
    }
    struct MHD_Response *response = response_to(r, method, url);
    if (response == NULL)
        return MHD_NO;
    enum MHD_Result queued = MHD_queue_response(c, MHD_HTTP_OK, response);
    MHD_destroy_response(response);
    return queued;
}

static void on_completed(void *unused, struct MHD_Connection *c, void **request,
                         enum MHD_RequestTerminationCode why)
{
    (void)unused;
    (void)c;
    (void)why;
    free(*request);
}

static void *work(void *worker)
{
    struct worker *w = worker;
    int epoll_fd = MHD_get_daemon_info(w->daemon, MHD_DAEMON_INFO_EPOLL_FD)->epoll_fd;
    struct pollfd fds[] = {{.fd = w->wake_fd, .events = POLLIN},
                           {.fd = epoll_fd, .events = POLLIN}};

    for (;;) {
        MHD_UNSIGNED_LONG_LONG wait_ms;
        eventfd_t wakes;

        if (poll(fds, 2, MHD_get_timeout(w->daemon, &wait_ms) == MHD_YES ? (int)wait_ms : -1) < 0)
            continue;
        if (fds[0].revents != 0 && eventfd_read(w->wake_fd, &wakes) == 0) {
            for (; w->suspended != NULL; w->suspended = w->suspended->next_suspended)
                MHD_resume_connection(w->suspended->mhd);
        }
        if (MHD_run_wait(w->daemon, 0) != MHD_YES)
            fail("the library does not run");
    }
}

static void start_daemon(struct worker *w, uint16_t port)
{
    struct sockaddr_in at = {
        .sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    unsigned flags = MHD_USE_EPOLL | MHD_ALLOW_SUSPEND_RESUME | MHD_USE_TURBO;

    if (MHD_get_version()[0] != '0')
        flags |= MHD_USE_NO_THREAD_SAFETY; /* as copse */
    w->wake_fd = eventfd(0, 0);
    /* The daemons share the port, and the kernel spreads the connections. */
    w->daemon =
        MHD_start_daemon(flags, port, NULL, NULL, on_access, w, MHD_OPTION_SOCK_ADDR, &at,
                         MHD_OPTION_LISTENING_ADDRESS_REUSE, 1U, MHD_OPTION_CONNECTION_LIMIT,
                         65536U, MHD_OPTION_NOTIFY_COMPLETED, on_completed, NULL, MHD_OPTION_END);
    if (w->wake_fd < 0 || w->daemon == NULL)
        fail("cannot start");
}

int main(int argc, char **argv)
{
    uint16_t port = argc == 2 ? (uint16_t)strtoul(argv[1], NULL, 10) : 0;
    if (port == 0)
        fail("usage: mhd_streams PORT");

    n_workers = sysconf(_SC_NPROCESSORS_ONLN);
    if (n_workers < 1 || n_workers > WORKERS_MAX)
        n_workers = WORKERS_MAX;
    for (long i = 0; i < n_workers; i++)
        start_daemon(&workers[i], port);
    for (long i = 1; i < n_workers; i++) {
        pthread_t thread;

        if (pthread_create(&thread, NULL, work, &workers[i]) != 0)
            fail("cannot start a thread");
    }
    work(&workers[0]);
}
