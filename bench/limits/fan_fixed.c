/*
 * fan_fixed - a bare server that only writes events: the floor of cost for streams.
 *
 *   fan_fixed PORT [-t THREADS]
 *
 * A GET with "stream=true" becomes a stream. The value of a PUT goes to all streams as one event,
 * and is then answered. Nothing is stored or synced. The threads share the streams. Each request
 * must come in one piece.
 */
#define _GNU_SOURCE
#include "../load/socket_calls.h"

#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <pthread.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <unistd.h>

#define STREAMS 65536
#define NODE                                                                                       \
    "{\"key\":\"/fanstream\",\"value\":\"%.64s\",\"modifiedIndex\":%lu,\"createdIndex\":%lu}"

static const char head[] = "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n";
static const char reply[] = "HTTP/1.1 200 OK\r\nContent-Length: 3\r\n\r\n{}\n";
static int streams[STREAMS], n_streams, n_threads = 2;
static char chunk[1024];
static size_t chunk_bytes;
static pthread_barrier_t barrier; /* before and after each event */

static void write_share(int thread)
{
    struct socket_call calls[SOCKET_CALLS_MAX];
    unsigned n = 0;

    pthread_barrier_wait(&barrier);
    for (int i = thread; i < n_streams; i += n_threads) {
        calls[n++] = (struct socket_call){
            .fd = streams[i], .sends = true, .bytes = chunk, .len = chunk_bytes};
        if (n == SOCKET_CALLS_MAX || i + n_threads >= n_streams) {
            socket_calls_run(calls, n);
            n = 0;
        }
    }
    pthread_barrier_wait(&barrier);
}

static void *help(void *thread)
{

    for (;;)
        write_share((int)(intptr_t)thread);
    return NULL;
}

static void forget(int fd)
{
    for (int i = 0; i < n_streams; i++)
        if (streams[i] == fd)
            streams[i] = streams[--n_streams];
    close(fd);
}

static void serve(int fd)
{
    static unsigned long index;
    char request[4096], event[512];
    ssize_t n = recv(fd, request, sizeof(request) - 1, 0);

    if (n <= 0) {
        forget(fd);
        return;
    }
    request[n] = '\0';

    const char *value = strstr(request, "\r\n\r\nvalue=");

    if (strstr(request, "stream=true") != NULL && n_streams < STREAMS) {
        streams[n_streams++] = fd;
        send(fd, head, sizeof(head) - 1, MSG_NOSIGNAL);
        return;
    }
    if (value != NULL) {
        value = strchr(value, '=') + 1;
        index++;
        n = snprintf(event, sizeof(event),
                     "{\"action\":\"set\",\"node\":" NODE ",\"prevNode\":" NODE "}\n", value, index,
                     index, value, index - 1, index - 1);
        chunk_bytes = (size_t)snprintf(chunk, sizeof(chunk), "%zx\r\n%s\r\n", (size_t)n, event);
        write_share(0);
    }
    send(fd, reply, sizeof(reply) - 1, MSG_NOSIGNAL);
}

int main(int argc, char **argv)
{
    int on = 1, listener = socket(AF_INET, SOCK_STREAM, 0), ep = epoll_create1(0);
    struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    struct epoll_event e = {.events = EPOLLIN, .data.fd = listener};
    pthread_t thread;

    if (argc == 4 && strcmp(argv[2], "-t") == 0)
        n_threads = atoi(argv[3]);
    if ((argc != 2 && argc != 4) || atoi(argv[1]) <= 0 || n_threads < 1) {
        fprintf(stderr, "usage: fan_fixed PORT [-t THREADS]\n");
        return 2;
    }
    at.sin_port = htons((uint16_t)atoi(argv[1]));
    setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on));
    setsockopt(listener, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
    if (bind(listener, (struct sockaddr *)&at, sizeof(at)) < 0 || listen(listener, 4096) < 0 ||
        epoll_ctl(ep, EPOLL_CTL_ADD, listener, &e) < 0) {
        perror("listen");
        return 2;
    }
    pthread_barrier_init(&barrier, NULL, (unsigned)n_threads);
    for (intptr_t i = 1; i < n_threads; i++)
        if (pthread_create(&thread, NULL, help, (void *)i) != 0)
            return 2;
    for (;;) {
        if (epoll_wait(ep, &e, 1, -1) < 1)
            continue;
        if (e.data.fd != listener)
            serve(e.data.fd);
        else if ((e.data.fd = accept(listener, NULL, NULL)) >= 0)
            epoll_ctl(ep, EPOLL_CTL_ADD, e.data.fd, &e);
    }
}
