/* httpd: a service that answers with what its callbacks saw, driven through sockets. */
#include "base/listen.h"
#include "base/log.h"
#include "base/mem.h"
#include "net/httpd/httpd.h"
#include "test.h"

#include <netinet/in.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/time.h>
#include <unistd.h>

/* ---- the service ---- */

struct request {
    struct httpd_conn conn;
    struct buf seen; /* a letter for each callback, with what it got */
    struct span target;
    unsigned pieces;
};

/* One test at a time. */
static struct fixture {
    struct httpd *httpd;
    struct mail mail;
    _Atomic(struct request *) waiting; /* for the mail */
    struct mail pause;                 /* the worker stands still from this mail on … */
    atomic_bool paused, go_on;         /* … until the test lets it */
    _Atomic uint64_t ahead_ns;         /* of the system's clock */
    atomic_uint seconds;               /* calls of on_second */
    atomic_uint done, refused;
    int listen_fd;
    uint16_t port;
} f;

static struct request *of(struct httpd_conn *c)
{
    return CP_CONTAINER_OF(c, struct request, conn);
}

static void respond(struct request *r)
{
    struct httpd_response head = {.status = span_eq(r->target, SPAN("/unchanged")) ? 304 : 200,
                                  .headers = httpd_headers(&r->conn)};

    buf_lit(head.headers, "Who: test\r\n");
    buf_lit(&r->seen, "end");
    if (span_eq(r->target, SPAN("/stream")))
        httpd_stream(&r->conn, &head, HTTPD_LENGTH_UNKNOWN);
    else
        httpd_respond(&r->conn, &head, httpd_bytes_of(&r->seen));
}

static void on_head(struct httpd_conn *c, const struct httpd_head *h)
{
    of(c)->target = h->target;
    buf_printf(&of(c)->seen, "head %.*s %.*s HTTP/1.%d;", (int)h->method.len, h->method.ptr,
               (int)h->target.len, h->target.ptr, !h->http10);
    if (httpd_find_header(h, "Skip").ptr != NULL)
        httpd_skip_body(c);
}

static void on_body(struct httpd_conn *c, struct span bytes)
{
    buf_printf(&of(c)->seen, "body %.*s;", (int)bytes.len, bytes.ptr);
    if (span_eq(bytes, SPAN("pause"))) {
        httpd_pause_body(c);
        c->worker->awaited++;
        atomic_store(&f.waiting, of(c));
    }
}

static void stand_still(void)
{
    atomic_store(&f.paused, true);
    while (!atomic_load(&f.go_on))
        usleep(1000);
}

static void on_end(struct httpd_conn *c)
{
    if (span_eq(of(c)->target, SPAN("/wait/slowly")))
        stand_still();
    if (span_starts(of(c)->target, SPAN("/wait"))) {
        c->worker->awaited++;
        atomic_store(&f.waiting, of(c));
    } else {
        respond(of(c));
    }
}

static enum httpd_next on_room(struct httpd_conn *c, struct httpd_bytes *piece)
{
    static const char *const pieces[] = {"one", "", "seventeen letters"};

    piece->span = span_of(pieces[of(c)->pieces++]);
    return of(c)->pieces < CP_COUNT(pieces) ? HTTPD_MORE : HTTPD_END;
}

static void on_done(struct httpd_conn *c)
{
    buf_fini(&of(c)->seen);
    of(c)->pieces = 0;
    atomic_fetch_add(&f.done, 1);
}

static void on_second(struct httpd_conn *c)
{
    (void)c;
    atomic_fetch_add(&f.seconds, 1);
}

static uint64_t mono_ns(void *ctx)
{
    (void)ctx;
    return clock_mono_ns(&clock_system) + atomic_load(&f.ahead_ns);
}

static const struct clock test_clock = {.mono_ns = mono_ns};

/* With a connection that is there. */
static void pass_a_second(void)
{
    unsigned before = atomic_load(&f.seconds);

    atomic_fetch_add(&f.ahead_ns, (uint64_t)NS_PER_S);
    mailbox_wake(&httpd_worker(f.httpd, 0)->mailbox);
    while (atomic_load(&f.seconds) == before)
        usleep(1000);
}

static void on_mail(struct httpd_worker *w, struct mail *first)
{
    struct request *r = atomic_load(&f.waiting);

    if (first == &f.pause) {
        stand_still();
        return;
    }
    ck_assert_uint_eq(first->kind, 1);
    w->awaited--;
    buf_lit(&r->seen, "mail;");
    if (r->conn.stage == HTTPD_BODY)
        httpd_continue_body(&r->conn);
    else
        respond(r);
}

static void on_refused(void *ctx)
{
    ck_assert_ptr_eq(ctx, &f);
    atomic_fetch_add(&f.refused, 1);
}

static const struct httpd_service service = {
    .worker_bytes = sizeof(struct httpd_worker),
    .conn_bytes = sizeof(struct request),
    .on_head = on_head,
    .on_body = on_body,
    .on_end = on_end,
    .on_done = on_done,
    .on_room = on_room,
    .on_second = on_second,
    .on_mail = on_mail,
    .on_refused = on_refused,
};

/* ---- the client ---- */

static void start(size_t head_bytes)
{
    struct sockaddr_in at;
    socklen_t len = sizeof(at);
    struct err e = {0};

    f = (struct fixture){.mail.kind = 1, .pause.kind = 2};
    ck_assert_msg(
        listen_open(&(struct listen_at){"127.0.0.1", "0", .flag = "test"}, &f.listen_fd, 1, &e) == 1,
        "%s", e.text);
    ck_assert_int_eq(getsockname(f.listen_fd, (struct sockaddr *)&at, &len), 0);
    f.port = at.sin_port;

    struct httpd_conf conf = {.service = &service,
                              .ctx = &f,
                              .name = "test",
                              .workers = 1,
                              .listen_fds = &f.listen_fd,
                              .n_listen = 1,
                              .connections_max = 2,
                              .idle_timeout_s = 60,
                              .head_bytes = head_bytes,
                              .clock = &test_clock};

    ck_assert_msg(httpd_new(&f.httpd, &conf, &e) == 0, "%s", e.text);
    ck_assert_msg(httpd_start(f.httpd, &e) == 0, "%s", e.text);
}

static void setup(void)
{
    start(8192);
}

/* libmicrohttpd gets no memory for a connection. */
static void setup_without_memory(void)
{
    start(SIZE_MAX / 4);
}

/* Then malloc gives NULL under the sanitizers, too. */
#define RETURN_NULL "allocator_may_return_null=1"
const char *__asan_default_options(void);
const char *__tsan_default_options(void);

const char *__asan_default_options(void)
{
    return RETURN_NULL;
}

const char *__tsan_default_options(void)
{
    return RETURN_NULL;
}

static void teardown(void)
{
    if (f.httpd != NULL)
        ck_assert(httpd_stop(f.httpd));
    httpd_free(f.httpd);
    close(f.listen_fd);
}

TEST_DEFAULTS(.setup = setup, .teardown = teardown);

static int dial(void)
{
    struct timeval patience = {.tv_sec = 30};
    struct sockaddr_in at = {.sin_family = AF_INET, .sin_port = f.port};
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

    at.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    ck_assert_int_eq(setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof(patience)), 0);
    ck_assert_int_eq(connect(fd, (struct sockaddr *)&at, sizeof(at)), 0);
    return fd;
}

static void say(int fd, const char *text)
{
    ck_assert_int_eq(send(fd, text, strlen(text), MSG_NOSIGNAL), (ssize_t)strlen(text));
}

/* The next response ends with BODY. */
static void hear(int fd, const char *body)
{
    char text[8192];
    size_t n = 0, len = strlen(body);

    while (n < len || memcmp(text + n - len, body, len) != 0) {
        ck_assert_uint_lt(n, sizeof(text) - 1);
        ck_assert_msg(recv(fd, text + n, 1, 0) == 1, "%s expected, not %.*s", body, (int)n, text);
        n++;
    }
    ck_assert(memcmp(text, "HTTP/1.1 200", 12) == 0);
}

/* ---- tests ---- */

TEST(a_request_meets_its_callbacks)
{
    int fd = dial();

    say(fd, "POST /a%20b?x=1&y HTTP/1.1\r\nHost: x\r\nContent-Length: 5\r\n\r\nhello");
    hear(fd, "head POST /a%20b?x=1&y HTTP/1.1;body hello;end");
    say(fd, "GET /next HTTP/1.1\r\nHost: x\r\n\r\n");
    hear(fd, "head GET /next HTTP/1.1;end");
    close(fd);
}

TEST(a_suspended_request_goes_on_after_mail)
{
    int fd = dial();

    say(fd, "GET /wait HTTP/1.1\r\nHost: x\r\n\r\n");
    while (atomic_load(&f.waiting) == NULL)
        usleep(1000);
    ck_assert(mailbox_post(&httpd_worker(f.httpd, 0)->mailbox, &f.mail));
    hear(fd, "head GET /wait HTTP/1.1;mail;end");
    close(fd);
}

/* libmicrohttpd goes on with the chunks that it has read, although the connection is suspended. */
TEST(a_paused_body_holds_back_its_next_chunks)
{
    int fd = dial();

    say(fd, "POST / HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n"
            "5\r\npause\r\n1\r\na\r\n1\r\nb\r\n0\r\n\r\n");
    while (atomic_load(&f.waiting) == NULL)
        usleep(1000);
    ck_assert(mailbox_post(&httpd_worker(f.httpd, 0)->mailbox, &f.mail));
    hear(fd, "body pause;mail;body a;body b;end");
    close(fd);
}

/* The reset comes while on_end runs, so libmicrohttpd learns of it in its very next round. */
TEST(a_waiting_request_outlives_a_reset, .times = 2)
{
    int fds[2] = {dial(), dial()};
    struct linger reset = {.l_onoff = 1};

    for (unsigned i = 0; i < 2; i++) {
        say(fds[i], "GET / HTTP/1.1\r\nHost: x\r\n\r\n");
        hear(fds[i], "end");
    }
    say(fds[1], _i == 0 ? "GET /wait/slowly HTTP/1.1\r\nHost: x\r\n\r\n"
                        : "PUT /wait/slowly HTTP/1.1\r\nHost: x\r\nSkip: 1\r\n"
                          "Content-Length: 9\r\n\r\n");
    while (!atomic_load(&f.paused))
        usleep(1000);
    ck_assert_int_eq(setsockopt(fds[1], SOL_SOCKET, SO_LINGER, &reset, sizeof(reset)), 0);
    close(fds[1]);
    atomic_store(&f.go_on, true);
    pass_a_second();
    ck_assert_uint_eq(atomic_load(&f.done), 2);
    ck_assert(mailbox_post(&httpd_worker(f.httpd, 0)->mailbox, &f.mail));
    while (atomic_load(&f.done) < 3)
        usleep(1000);
    close(fds[0]);
}

TEST(a_request_whose_body_is_skipped_can_wait)
{
    int fd = dial();

    say(fd, "PUT /wait HTTP/1.1\r\nHost: x\r\nSkip: 1\r\nContent-Length: 9\r\n\r\nsome");
    while (atomic_load(&f.waiting) == NULL)
        usleep(1000);
    ck_assert(mailbox_post(&httpd_worker(f.httpd, 0)->mailbox, &f.mail));
    hear(fd, "head PUT /wait HTTP/1.1;mail;end");
    close(fd);
}

static void *stop(void *unused)
{
    (void)unused;
    ck_assert(httpd_stop(f.httpd));
    return NULL;
}

TEST(stopping_waits_for_the_mail)
{
    pthread_t thread;
    int fd = dial();

    say(fd, "GET /wait HTTP/1.1\r\nHost: x\r\n\r\n");
    while (atomic_load(&f.waiting) == NULL)
        usleep(1000);
    ck_assert_int_eq(pthread_create(&thread, NULL, stop, NULL), 0);
    ck_assert(mailbox_post(&httpd_worker(f.httpd, 0)->mailbox, &f.mail));
    ck_assert_int_eq(pthread_join(thread, NULL), 0);
    ck_assert_uint_eq(atomic_load(&f.done), 1);
    httpd_free(f.httpd);
    f.httpd = NULL;
    close(fd);
}

TEST(each_piece_of_a_stream_is_a_chunk)
{
    int fd = dial();

    say(fd, "GET /stream HTTP/1.1\r\nHost: x\r\n\r\n");
    hear(fd, "chunked\r\n\r\n3\r\none\r\n11\r\nseventeen letters\r\n0\r\n\r\n");
    say(fd, "GET /next HTTP/1.1\r\nHost: x\r\n\r\n");
    hear(fd, "head GET /next HTTP/1.1;end");
    close(fd);
}

TEST(one_connection_too_many_is_refused)
{
    int fds[2] = {dial(), dial()}, third;
    char byte;

    for (unsigned i = 0; i < 2; i++) {
        say(fds[i], "GET / HTTP/1.1\r\nHost: x\r\n\r\n");
        hear(fds[i], "end");
    }
    third = dial();
    ck_assert_int_eq(recv(third, &byte, 1, 0), 0);
    ck_assert_uint_eq(atomic_load(&f.refused), 1);
    close(third);
    for (unsigned i = 0; i < 2; i++)
        close(fds[i]);
}

struct said {
    int fd;
    struct span text;
};

static void *say_all(void *said)
{
    const struct said *s = said;

    for (size_t at = 0; at < s->text.len;) {
        ssize_t n = send(s->fd, s->text.ptr + at, s->text.len - at, MSG_NOSIGNAL);

        ck_assert_int_gt(n, 0);
        at += (size_t)n;
    }
    return NULL;
}

/* More than the server looks at in one go; each is answered, in order. */
TEST(requests_that_come_together)
{
    char line[64];
    struct buf all = {0};
    int fd = dial();

    for (unsigned i = 0; i < 1000; i++)
        buf_printf(&all, "GET /%u HTTP/1.1\r\nHost: x\r\n\r\n", i);
    for (unsigned size = 4035; size < 4055; size++)
        buf_printf(&all, "POST /p HTTP/1.1\r\nHost: x\r\nContent-Length: %u\r\n\r\n%0*u", size,
                   (int)size, size);

    pthread_t thread;
    struct said said = {fd, buf_as_span(&all)};
    ck_assert_int_eq(pthread_create(&thread, NULL, say_all, &said), 0);
    for (unsigned i = 0; i < 1000; i++) {
        snprintf(line, sizeof(line), "head GET /%u HTTP/1.1;end", i);
        hear(fd, line);
    }
    for (unsigned size = 4035; size < 4055; size++) {
        snprintf(line, sizeof(line), "%u;end", size);
        hear(fd, line);
    }
    pthread_join(thread, NULL);
    buf_fini(&all);
    close(fd);
}

TEST(what_the_library_refuses_is_closed, .setup = setup_without_memory)
{
    int fd = dial();
    char byte;

    ck_assert_int_le(recv(fd, &byte, 1, 0), 0);
    for (struct httpd_stats s = {.connections = 1}; s.connections > 0; usleep(1000))
        httpd_stats(f.httpd, &s);
    close(fd);
}

/* A length would be that of the body which the client has. Older versions of libmicrohttpd write
 * one.
 */
TEST(an_unchanged_body_has_no_length)
{
    char text[1024] = {0};
    int fd = dial();

    say(fd, "GET /unchanged HTTP/1.1\r\nHost: a\r\n\r\n");
    for (size_t n = 0; n < sizeof(text) - 1 && strstr(text, "\r\n\r\n") == NULL; n++)
        ck_assert_int_eq(recv(fd, text + n, 1, 0), 1);
    ck_assert_msg(strncmp(text, "HTTP/1.1 304", 12) == 0, "%s", text);
    if (httpd_library_version()[0] != '0')
        ck_assert_msg(strstr(text, "Content-Length") == NULL, "%s", text);
    say(fd, "GET /next HTTP/1.1\r\nHost: x\r\n\r\n");
    hear(fd, "head GET /next HTTP/1.1;end");
    close(fd);
}

static void hear_refusal(int fd)
{
    char text[1024] = {0};

    for (size_t n = 0; n < sizeof(text) - 1 && recv(fd, text + n, 1, 0) == 1;)
        n++;
    ck_assert_msg(strncmp(text, "HTTP/1.1 505", 12) == 0, "%s", text);
    close(fd);
}

TEST(unreadable_requests_that_come_together)
{
    int fds[] = {dial(), dial()};

    ck_assert(mailbox_post(&httpd_worker(f.httpd, 0)->mailbox, &f.pause));
    while (!atomic_load(&f.paused))
        usleep(1000);
    for (unsigned i = 0; i < CP_COUNT(fds); i++)
        say(fds[i], "GET / HTTP/3.0\r\nHost: a\r\n\r\n");
    atomic_store(&f.go_on, true);
    for (unsigned i = 0; i < CP_COUNT(fds); i++)
        hear_refusal(fds[i]);
}

TEST(an_unreadable_request_beside_half_a_request)
{
    int slow = dial(), fd = dial();

    say(slow, "GET /slow HTTP/1.1\r\nHost");
    for (unsigned i = 0; i < 4; i++) /* one of them after it was read */
        pass_a_second();
    say(fd, "GET / HTTP/3.0\r\nHost: a\r\n\r\n");
    hear_refusal(fd);
    say(slow, ": a\r\n\r\n");
    hear(slow, "head GET /slow HTTP/1.1;end");
    close(slow);
}

/* One line says so, whoever ends the connection. */
TEST(a_last_response_says_once_that_it_is_the_last)
{
    char text[1024] = {0};
    int fd = dial();

    say(fd, "GET /wait HTTP/1.1\r\nConnection: close\r\nHost: x\r\n\r\n");
    while (atomic_load(&f.waiting) == NULL)
        usleep(1000);
    httpd_drain(f.httpd);
    ck_assert(mailbox_post(&httpd_worker(f.httpd, 0)->mailbox, &f.mail));
    for (size_t n = 0; n < sizeof(text) - 1 && recv(fd, text + n, 1, 0) == 1;)
        n++;

    const char *first = strstr(text, "Connection: close\r\n");

    ck_assert_msg(first != NULL && strstr(first + 1, "Connection: close") == NULL, "%s", text);
    close(fd);
}

/* Stray bytes must not drop the response. */
TEST(a_single_request_gets_its_response_and_the_end, .times = 2)
{
    char byte;
    int fd = dial();

    say(fd, "GET /wait HTTP/1.1\r\nConnection: close\r\nHost: x\r\n\r\n");
    while (atomic_load(&f.waiting) == NULL)
        usleep(1000);
    if (_i == 1)
        say(fd, "\r\n");
    ck_assert(mailbox_post(&httpd_worker(f.httpd, 0)->mailbox, &f.mail));
    hear(fd, "head GET /wait HTTP/1.1;mail;end");
    ck_assert_int_eq(recv(fd, &byte, 1, 0), 0);
    close(fd);
}

BEFORE_TESTS(log_less)
{
    log_set_level(LOG_ERROR);
}
