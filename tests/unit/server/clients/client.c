/* client: see client.h. */
#include "client.h"

#include "base/log.h"
#include "base/listen.h"
#include "base/mem.h"

#include <errno.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

struct bench b;

static void serve(unsigned workers, unsigned connections_max)
{
    struct err e = {0};
    struct http_server_conf conf = {.workers = workers,
                                    .listen_fds = &b.listen_fd,
                                    .listen_kept = &b.listen_kept,
                                    .n_listen = 1,
                                    .connections_max = connections_max,
                                    .cors = b.cors,
                                    .memory = b.memory,
                                    .host_names = b.host_names,
                                    .idle_timeout_s = 60};

    ck_assert_msg(http_server_new(&b.server, &conf, &e) == 0, "%s", e.text);
    fake_server = b.server;
    b.engine = fake_start();
    b.api = (struct api){.engine = b.engine};
    ck_assert_msg(http_server_start(b.server, &b.api, &e) == 0, "%s", e.text);
}

void bench_start(unsigned workers, unsigned connections_max)
{
    struct err e = {0};
    struct sockaddr_in at;
    socklen_t len = sizeof(at);

    ck_assert_msg(listen_open(&(struct listen_at){"127.0.0.1", "0", .flag = "listen-client-urls"},
                              &b.listen_fd, 1, &e) == 1,
                  "%s", e.text);
    ck_assert_int_eq(getsockname(b.listen_fd, (struct sockaddr *)&at, &len), 0);
    snprintf(b.port, sizeof(b.port), "%u", (unsigned)ntohs(at.sin_port));
    serve(workers, connections_max);
}

void bench_up(void)
{
    bench_start(2, 0);
}

static void stop(void)
{
    http_server_drain(b.server, 20000);
    fake_stop(b.engine);
    http_server_stop(b.server);
    ck_assert_uint_eq(fake_listings(), 0);
}

void bench_next(void)
{
    stop();
    serve(2, 0);
}

void bench_down(void)
{
    stop();
    close(b.listen_fd);
}

int client_open(void)
{
    struct timeval patience = {.tv_sec = 30};
    struct sockaddr_in at = {.sin_family = AF_INET};
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

    at.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    at.sin_port = htons((uint16_t)atoi(b.port));
    ck_assert_int_ge(fd, 0);
    setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof(patience));
    setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof(patience));
    ck_assert_int_eq(connect(fd, (struct sockaddr *)&at, sizeof(at)), 0);
    return fd;
}

void client_send_bytes(int fd, const void *bytes, size_t n)
{
    const char *at = bytes;

    while (n > 0) {
        ssize_t sent = send(fd, at, n, MSG_NOSIGNAL);

        ck_assert_msg(sent > 0, "send: %s", strerror(errno));
        at += sent;
        n -= (size_t)sent;
    }
}

void client_send(int fd, const char *text)
{
    client_send_bytes(fd, text, strlen(text));
}

void client_gone(int fd)
{
    struct linger l = {.l_onoff = 1};

    setsockopt(fd, SOL_SOCKET, SO_LINGER, &l, sizeof(l));
    close(fd);
}

static bool get_bytes(int fd, struct buf *out, size_t n)
{
    buf_reserve(out, n);
    while (n > 0) {
        ssize_t got = recv(fd, out->ptr + out->len, n, 0);

        ck_assert_msg(got >= 0 || errno == ECONNRESET, "recv: %s", strerror(errno));
        if (got <= 0)
            return false;
        out->len += (size_t)got;
        n -= (size_t)got;
    }
    return true;
}

/* Adds to OUT what comes up to the next END, and that; false: the connection ended before.
 * Thousands of clients do this at a time, so it takes few calls. */
static bool get_until(int fd, struct buf *out, const char *end)
{
    const size_t from = out->len, size = strlen(end), step = 512;
    const char *found;

    do {
        buf_reserve(out, step);

        ssize_t n = recv(fd, out->ptr + out->len, step, MSG_PEEK);

        ck_assert_msg(n >= 0 || errno == ECONNRESET, "recv: %s", strerror(errno));
        if (n <= 0)
            return false;

        /* A part of END may have come before. */
        size_t seen = out->len + (size_t)n;
        size_t at = out->len - from < size ? from : out->len - size;

        found = memmem(out->ptr + at, seen - at, end, size);
        if (found != NULL)
            seen = (size_t)(found - out->ptr) + size;
        if (!get_bytes(fd, out, seen - out->len))
            return false;
    } while (found == NULL);
    return true;
}

void answer_fini(struct answer *a)
{
    buf_fini(&a->head);
    buf_fini(&a->body);
    *a = (struct answer){0};
}

const char *answer_header(const struct answer *a, const char *name)
{
    static char value[512];
    size_t len = strlen(name);

    for (const char *line = strstr(a->head.ptr, "\r\n"); line != NULL;
         line = strstr(line + 2, "\r\n")) {
        if (strncasecmp(line + 2, name, len) != 0 || line[2 + len] != ':')
            continue;
        line += 2 + len + 1;
        line += strspn(line, " ");
        snprintf(value, sizeof(value), "%.*s", (int)strcspn(line, "\r"), line);
        return value;
    }
    return NULL;
}

void client_read_head(int fd, struct answer *a)
{
    answer_fini(a);
    ck_assert_msg(get_until(fd, &a->head, "\r\n\r\n"), "the connection ended in a head: %.*s",
                  (int)a->head.len, a->head.ptr);
    buf_cstr(&a->head);
    ck_assert_int_eq(sscanf(a->head.ptr, "HTTP/1.%*d %d", &a->status), 1);

    const char *coding = answer_header(a, "Transfer-Encoding");

    a->chunked = coding != NULL && strcmp(coding, "chunked") == 0;
}

bool client_read_chunk(int fd, struct answer *a)
{
    struct buf line = {0};
    bool whole = get_until(fd, &line, "\r\n");
    size_t n = whole ? strtoul(buf_cstr(&line), NULL, 16) : 0;
    size_t end = a->body.len + n;

    a->cut = !whole || !get_bytes(fd, &a->body, n + 2);
    if (a->body.len > end)
        a->body.len = end;
    buf_fini(&line);
    return n > 0 && !a->cut;
}

void client_read(int fd, const char *method, struct answer *a)
{
    client_read_head(fd, a);
    if (strcmp(method, "HEAD") == 0 || a->status == 204 || a->status < 200)
        return;
    if (a->chunked) {
        while (client_read_chunk(fd, a))
            continue;
        return;
    }

    const char *length = answer_header(a, "Content-Length");

    if (length != NULL) {
        a->cut = !get_bytes(fd, &a->body, strtoul(length, NULL, 10));
        return;
    }
    while (get_bytes(fd, &a->body, 65536)) /* to the end of the connection */
        continue;
}

bool client_at_end(int fd)
{
    struct buf byte = {0};
    bool end = !get_bytes(fd, &byte, 1);

    buf_fini(&byte);
    return end;
}

void ask(int fd, const char *method, const char *request, int status, struct answer *a)
{
    client_send(fd, request);
    client_read(fd, method, a);
    ck_assert_msg(a->status == status, "%s: %d, not %d: %.*s", request, a->status, status,
                  (int)a->body.len, a->body.ptr);
}

void client_pause(void)
{
    nanosleep(&(struct timespec){.tv_nsec = 1000000}, NULL);
}

BEFORE_TESTS(log_less)
{
    log_set_level(LOG_ERROR);
}
