/* What becomes of a stream when a wait for its next line ends without one. */
#include "base/clock.h"
#include "base/proto/v2.h"
#include "client/requests/change_stream.h"
#include "test.h"

#include <arpa/inet.h>
#include <pthread.h>
#include <stdio.h>
#include <sys/eventfd.h>
#include <unistd.h>

#define STREAM                                                                                     \
    "HTTP/1.1 200 OK\r\nContent-Type: application/x-ndjson\r\nX-Etcd-Index: 1\r\n"                 \
    "X-Copse-Pulse: 0\r\n\r\n"
#define REFUSAL                                                                                    \
    "HTTP/1.1 401 Unauthorized\r\nContent-Type: application/json\r\nX-Etcd-Index: 1\r\n"           \
    "Connection: close\r\nContent-Length: 17\r\n\r\n{\"errorCode\":110}"
#define OUTAGE "HTTP/1.1 502 Bad Gateway\r\nConnection: close\r\nContent-Length: 0\r\n\r\n"
#define SYNC   "{\"action\":\"sync\",\"index\":1}\n"

#define SILENCE_MAX_NS (25 * (uint64_t)NS_PER_S)

/* It sends `response` to each request for a stream, and keeps that connection open. */
static struct {
    int listener;
    pthread_t thread;
    const char *_Atomic response;
    int streams[4];
    _Atomic size_t count;
} server;

static struct session session;
static struct change_stream stream;
static struct fail f;

static void send_text(int fd, const char *text)
{
    (void)send(fd, text, strlen(text), MSG_NOSIGNAL);
}

static void *serve(void *unused CP_UNUSED)
{
    for (int fd; (fd = accept(server.listener, NULL, NULL)) >= 0;) {
        char request[4096] = "";

        if (read(fd, request, sizeof(request) - 1) > 0 && strstr(request, "/v2/watch") != NULL) {
            CP_ASSERT(server.count < CP_COUNT(server.streams));
            server.streams[server.count] = fd;
            server.count++;
            send_text(fd, server.response);
        } else {
            send_text(fd, OUTAGE);
            close(fd);
        }
    }
    return NULL;
}

static void setup(void)
{
    struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t len = sizeof(at);
    SCOPED(buf) url = {0}, why = {0};

    server.count = 0;
    server.listener = socket(AF_INET, SOCK_STREAM, 0);
    CP_ASSERT(server.listener >= 0);
    ck_assert_int_eq(bind(server.listener, (struct sockaddr *)&at, len), 0);
    ck_assert_int_eq(listen(server.listener, 8), 0);
    ck_assert_int_eq(getsockname(server.listener, (struct sockaddr *)&at, &len), 0);
    ck_assert_int_eq(pthread_create(&server.thread, NULL, serve, NULL), 0);

    session.client = (struct client){.origin.no_sync = true,
                                     .http = http_new(&(struct http_tls){"", "", "", "", false})};
    buf_printf(&url, "http://127.0.0.1:%u", ntohs(at.sin_port));
    ck_assert_int_eq(endpoints_add(&session.client.endpoints, buf_as_span(&url), &why), 0);
    stream = (struct change_stream){.needs_each_change = true};
    f = (struct fail){0};
}

static void teardown(void)
{
    change_stream_close(&session, &stream);
    client_fini(&session.client);
    fail_fini(&f);
    shutdown(server.listener, SHUT_RDWR);
    pthread_join(server.thread, NULL);
    close(server.listener);
    for (size_t i = 0; i < server.count; i++)
        close(server.streams[i]);
}

TEST_DEFAULTS(.setup = setup, .teardown = teardown);

static int open_stream(const char *response)
{
    server.response = response;
    return change_stream_open(&session, &stream, "/k", false, "now", &f);
}

static int read_line(void)
{
    struct change_line line;
    int rc = change_stream_next(&session, &stream, &line, &f);

    if (rc == 0)
        event_reply_fini(&line.event);
    return rc;
}

/* With a pulse of 0 s and the shortest timeout, the client bears no silence at all. */
static void lose_stream_to_silence(void)
{
    ck_assert_int_eq(open_stream(STREAM), 0);
    session.client.header_timeout_ns = 1;
    ck_assert_int_ne(read_line(), 0);
    session.client.header_timeout_ns = 0;
    ck_assert(!stream.open && f.stage == FAIL_BEGUN);
}

static bool has_silent_stream(void)
{
    return stream.silent.reply.stream != NULL;
}

/* The wait has not lasted for the longest silence, and the stream still works. */
static void assert_stream_goes_on(void)
{
    ck_assert(stream.open && f.stage != FAIL_BEGUN);
    ck_assert_uint_lt(clock_mono_ns(&clock_system), stream.reply.heard_ns + SILENCE_MAX_NS);
    send_text(server.streams[server.count - 1], SYNC);
    ck_assert_int_eq(read_line(), 0);
    ck_assert_int_ne(f.stage, FAIL_BEGUN);
}

TEST(a_silent_stream_is_set_aside_only_if_each_change_is_needed, .times = 2)
{
    stream.needs_each_change = _i;
    lose_stream_to_silence();
    ck_assert_int_eq(has_silent_stream(), _i);
}

TEST(a_silent_stream_outlasts_an_outage_but_no_refusal)
{
    lose_stream_to_silence();
    ck_assert_int_ne(open_stream(OUTAGE), 0);
    ck_assert(has_silent_stream());
    ck_assert_int_ne(open_stream(REFUSAL), 0);
    ck_assert_int_eq(f.code, V2_UNAUTHORIZED);
    ck_assert(!has_silent_stream());
}

TEST(a_stream_goes_on_after_its_wait_was_woken)
{
    int wake_fd = eventfd(1, EFD_CLOEXEC);

    ck_assert_int_eq(open_stream(STREAM), 0);
    http_wake_on(session.client.http, wake_fd);
    ck_assert_int_ne(read_line(), 0);
    ck_assert_int_eq(f.cause, FAIL_WOKEN);
    http_wake_on(session.client.http, -1);
    close(wake_fd);
    assert_stream_goes_on();
}

TEST(a_stream_goes_on_after_its_deadline)
{
    ck_assert_int_eq(open_stream(STREAM), 0);
    stream.deadline_ns = 1;
    ck_assert_int_ne(read_line(), 0);
    ck_assert_int_eq(f.cause, FAIL_OUT_OF_TIME);
    stream.deadline_ns = 0;
    assert_stream_goes_on();
}

/* Neither stream has a line, so nothing else ends the choice before the longest silence. */
TEST(the_deadline_ends_the_choice_between_two_streams)
{
    lose_stream_to_silence();
    stream.deadline_ns = 1;
    ck_assert_int_eq(open_stream(STREAM), 0);
    ck_assert(!stream.is_resumed && !has_silent_stream());
    stream.deadline_ns = 0;
    assert_stream_goes_on();
}
