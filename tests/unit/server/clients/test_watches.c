/* Watches: long polls, streams, clients that leave or do not keep up. */
#include "client.h"
#include "base/proto/limits.h"
#include "data/store/store.h"
#include "test.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

TEST_DEFAULTS(.setup = bench_up, .teardown = bench_down);

#define GET_ONE "GET /size/1 HTTP/1.1\r\nHost: x\r\n\r\n"
#define KEY     "/a"

static void watch(int fd, const char *query)
{
    char text[256];

    snprintf(text, sizeof(text), "GET /watch/a%s HTTP/1.1\r\nHost: x\r\n\r\n", query);
    client_send(fd, text);
}

static unsigned open_watches(void)
{
    struct http_server_stats st;

    http_server_stats(b.server, &st);
    return (unsigned)st.watches;
}

static uint64_t overflows(void)
{
    struct http_server_stats st;

    http_server_stats(b.server, &st);
    return st.overflows;
}

TEST(long_poll_sends_its_head_at_once)
{
    struct answer a = {0};
    int fd = client_open();

    watch(fd, "");
    client_read_head(fd, &a);
    ck_assert_int_eq(a.status, 200);
    ck_assert(a.chunked);
    ck_assert_str_eq(answer_header(&a, "X-Etcd-Index"), "42");
    fake_emit(b.engine, KEY, 3, 0); /* one of them is for it */
    while (client_read_chunk(fd, &a))
        continue;
    ck_assert(!a.cut);
    ck_assert(span_eq(buf_as_span(&a.body), SPAN("{\"index\":1,\"pad\":\"\"}\n")));
    UNTIL(fake_watches(b.engine) == 0);
    ask(fd, "GET", GET_ONE, 200, &a); /* the connection can be used again */
    watch(fd, "");
    client_read_head(fd, &a);
    fake_emit(b.engine, KEY, 1, 0);
    while (client_read_chunk(fd, &a))
        continue;
    ck_assert(!a.cut);
    answer_fini(&a);
    close(fd);
}

TEST(long_poll_from_history)
{
    struct answer a = {0};
    int fd = client_open();

    watch(fd, "?past=1");
    client_read(fd, "GET", &a);
    ck_assert_int_eq(a.status, 200);
    ck_assert(a.chunked && !a.cut);
    ck_assert(span_eq(buf_as_span(&a.body), SPAN("{\"index\":1,\"pad\":\"\"}\n")));
    UNTIL(fake_watches(b.engine) == 0);
    ask(fd, "GET", "GET /watch/a?past=1 HTTP/1.0\r\n\r\n", 200, &a);
    ck_assert(!a.chunked && !a.cut);
    ck_assert(span_eq(buf_as_span(&a.body), SPAN("{\"index\":1,\"pad\":\"\"}\n")));
    answer_fini(&a);
    close(fd);
}

/* The same connection, again and again; what the client sends meanwhile is kept. */
TEST(long_polls_one_after_the_other)
{
    struct answer a = {0};
    int fd = client_open();

    for (unsigned i = 0; i < 20; i++) {
        client_send(fd, "PUT /write HTTP/1.1\r\nHost: x\r\nContent-Length: 2\r\n\r\nok");
        client_read(fd, "PUT", &a);
        ck_assert_int_eq(a.status, 201);
        watch(fd, "");
        client_read_head(fd, &a);
        client_send(fd, GET_ONE);
        fake_emit(b.engine, KEY, 1, i * 100);
        while (client_read_chunk(fd, &a))
            continue;
        ck_assert(!a.cut);
        client_read(fd, "GET", &a);
        ck_assert_int_eq(a.status, 200);
    }
    answer_fini(&a);
    close(fd);
}

/* The next request came together with the watch: its bytes are not lost. */
TEST(request_behind_a_watch)
{
    struct answer a = {0};
    int fd = client_open();

    client_send(fd, "GET /watch/a HTTP/1.1\r\nHost: x\r\n\r\n" GET_ONE);
    client_read_head(fd, &a);
    fake_emit(b.engine, KEY, 1, 0);
    while (client_read_chunk(fd, &a))
        continue;
    ck_assert(!a.cut);
    client_read(fd, "GET", &a);
    ck_assert_int_eq(a.status, 200);
    answer_fini(&a);
    close(fd);
}

TEST(refused_watch)
{
    struct answer a = {0};
    int fd = client_open();

    watch(fd, "?bad");
    client_read(fd, "GET", &a);
    ck_assert_int_eq(a.status, 400);
    ck_assert(span_eq(buf_as_span(&a.body), SPAN("cleared\n")));
    fake_refuse(b.engine, 1);
    watch(fd, "");
    client_read(fd, "GET", &a);
    ck_assert_int_eq(a.status, 503);
    ck_assert_str_eq(answer_header(&a, "Retry-After"), "1");
    ask(fd, "GET", GET_ONE, 200, &a);
    answer_fini(&a);
    close(fd);
}

/* Backups and other streams have all versions that can be kept. */
TEST(large_state_without_a_free_version)
{
    struct store *s = engine_store(b.engine);
    struct store_result r;
    struct answer a = {0};
    struct buf value = {0};
    int pins[STORE_LONG_PINS + STORE_MORE_PINS + 1], n = 0, fd = client_open();

    for (unsigned i = 0; i < 100000; i++)
        buf_char(&value, 'v');
    for (unsigned i = 0; i < 2; i++) {
        struct store_op op = {.verb = OP_PUT,
                              .path = i == 0 ? SPAN("/a/0") : SPAN("/a/1"),
                              .value = buf_as_span(&value)};

        ck_assert_int_eq(store_apply(s, &op, 1, &r), V2_OK);
    }
    store_publish(s);
    do {
        (void)store_pin(s, STORE_SLOTS - 1);
        pins[n] = store_pin_keep(s, STORE_SLOTS - 1);
    } while (pins[n++] >= 0);
    store_unpin(s, STORE_SLOTS - 1);
    watch(fd, "?state");
    client_read(fd, "GET", &a);
    ck_assert_int_eq(a.status, 503);
    ck_assert_str_eq(answer_header(&a, "Retry-After"), "1");
    for (n--; n > 0; n--)
        store_pin_release(s, pins[n - 1]);
    watch(fd, "?state");
    client_read_head(fd, &a);
    ck_assert_int_eq(a.status, 200);
    close(fd);
    UNTIL(fake_watches(b.engine) == 0 && open_watches() == 0);
    buf_fini(&value);
    answer_fini(&a);
}

TEST(stream_delivers_in_order)
{
    struct answer a = {0};
    struct buf want = {0};
    int fd = client_open();

    watch(fd, "?stream");
    client_read_head(fd, &a);
    for (unsigned round = 0; round < 20; round++) {
        fake_emit(b.engine, KEY, 10, 0);
        for (unsigned i = 1; i <= 10; i++)
            buf_printf(&want, "{\"index\":%u,\"pad\":\"\"}\n", i);
        while (a.body.len < want.len)
            ck_assert(client_read_chunk(fd, &a));
    }
    ck_assert(span_eq(buf_as_span(&a.body), buf_as_span(&want)));
    close(fd);
    UNTIL(fake_watches(b.engine) == 0);
    buf_fini(&want);
    answer_fini(&a);
}

/* What came in the turn that ended it is not lost. */
TEST(end_comes_behind_the_events)
{
    struct answer a = {0};
    struct buf want = {0};
    int fd = client_open();

    watch(fd, "?stream");
    client_read_head(fd, &a);
    UNTIL(fake_watches(b.engine) == 1);
    fake_end(b.engine, KEY, 3);
    for (unsigned i = 1; i <= 3; i++)
        buf_printf(&want, "{\"index\":%u,\"pad\":\"\"}\n", i);
    while (client_read_chunk(fd, &a))
        continue;
    ck_assert(span_eq(buf_as_span(&a.body), buf_as_span(&want)));
    ck_assert(!a.cut);
    close(fd);
    UNTIL(fake_watches(b.engine) == 0);
    buf_fini(&want);
    answer_fini(&a);
}

/* More than the limit in one turn, and an event larger than any buffer: a client that reads gets
 * all of it. */
TEST(bursts_reach_a_client_that_reads)
{
    struct answer a = {0};
    int fd = client_open();

    watch(fd, "?stream");
    client_read_head(fd, &a);
    fake_emit(b.engine, KEY, 10 * LIMIT_WATCHER_WRITES, 20);
    for (unsigned lines = 0; lines < 10 * LIMIT_WATCHER_WRITES;) {
        size_t from = a.body.len;

        ck_assert(client_read_chunk(fd, &a));
        for (size_t i = from; i < a.body.len; i++)
            lines += a.body.ptr[i] == '\n';
    }
    buf_clear(&a.body);
    fake_emit(b.engine, KEY, 1, 5000000);
    while (a.body.len < 5000000)
        ck_assert(client_read_chunk(fd, &a));
    ck_assert_uint_eq(overflows(), 0);
    close(fd);
    answer_fini(&a);
}

TEST(http10_stream_is_raw)
{
    static const char want[] = "{\"index\":1,\"pad\":\"\"}\n";
    struct answer a = {0};
    char got[sizeof(want)];
    int fd = client_open();

    client_send(fd, "GET /watch/a?stream HTTP/1.0\r\n\r\n");
    client_read_head(fd, &a);
    ck_assert(!a.chunked);
    ck_assert(span_starts(buf_as_span(&a.head), SPAN("HTTP/1.0 200")));
    fake_emit(b.engine, KEY, 1, 0);
    ck_assert_int_eq(recv(fd, got, sizeof(want) - 1, MSG_WAITALL), sizeof(want) - 1);
    ck_assert_mem_eq(got, want, sizeof(want) - 1);
    close(fd);

    fd = client_open();
    client_send(fd, "GET /watch/a HTTP/1.0\r\n\r\n");
    client_read_head(fd, &a);
    fake_emit(b.engine, KEY, 1, 0);
    ck_assert_int_eq(recv(fd, got, sizeof(want) - 1, MSG_WAITALL), sizeof(want) - 1);
    ck_assert(client_at_end(fd));
    close(fd);

    fd = client_open();
    client_send(fd, "GET /watch/a HTTP/1.0\r\n\r\n");
    client_read_head(fd, &a);
    shutdown(fd, SHUT_WR); /* ends without a byte of body */
    ck_assert(client_at_end(fd));
    answer_fini(&a);
    close(fd);
}

/* As in v2: the end of the client's sending half ends the watch, cleanly. */
TEST(half_close_ends_a_watch)
{
    struct answer a = {0};
    int fd = client_open();

    watch(fd, "?stream");
    client_read_head(fd, &a);
    shutdown(fd, SHUT_WR);
    ck_assert(!client_read_chunk(fd, &a));
    ck_assert(!a.cut);
    ck_assert(client_at_end(fd));
    UNTIL(fake_watches(b.engine) == 0);
    answer_fini(&a);
    close(fd);
}

/* The input ends while a write waits, before the requests behind it are read. */
TEST(half_close_loses_no_answer)
{
    struct answer a = {0};
    int fd = client_open();

    fake_hold(b.engine, true);
    watch(fd, "?past=1");
    client_send(fd, "PUT /write HTTP/1.1\r\nHost: x\r\nContent-Length: 2\r\n\r\nok");
    watch(fd, "?past=1");
    watch(fd, "");
    client_send(fd, GET_ONE);
    UNTIL(fake_waiting(b.engine) == 1);
    shutdown(fd, SHUT_WR);
    fake_hold(b.engine, false);

    static const char event[] = "{\"index\":1,\"pad\":\"\"}\n";
    static const char *const bodies[] = {event, "ok", event, "", "a"};

    for (size_t i = 0; i < CP_COUNT(bodies); i++) {
        client_read(fd, "GET", &a);
        ck_assert(!a.cut);
        ck_assert_str_eq(buf_cstr(&a.body), bodies[i]);
    }
    ck_assert(client_at_end(fd));
    answer_fini(&a);
    close(fd);
}

/* A client that does not read loses its queue, and where the history is gone, its connection. */
TEST(slow_stream_is_cut)
{
    struct answer a = {0};
    unsigned sent = 0;
    int fd = client_open();

    watch(fd, "?stream");
    client_read_head(fd, &a);
    fake_forget(b.engine);
    while (overflows() == 0) {
        fake_emit(b.engine, KEY, 1, 50000);
        sent++;
        ck_assert_uint_lt(sent, 100000);
    }
    ck_assert_uint_gt(sent, LIMIT_WATCHER_WRITES);
    UNTIL(fake_watches(b.engine) == 0);
    while (client_read_chunk(fd, &a))
        buf_clear(&a.body);
    ck_assert(a.cut);
    ck_assert_uint_eq(overflows(), 1);
    answer_fini(&a);
    close(fd);
}

/* It reads so slowly that its socket takes nothing for more than LIMIT_WATCHER_WRITES events. */
TEST(steady_reader_is_not_cut)
{
    enum { EVENTS = 12 * LIMIT_WATCHER_WRITES, BYTES = 10000, EVENTS_PER_READ = 3 };
    struct answer a = {0};
    int fd = client_open(), buffer_bytes = 64 * 1024;

    /* With a larger buffer, the client's kernel would acknowledge its reads less often. */
    ck_assert_int_eq(setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &buffer_bytes, sizeof(buffer_bytes)), 0);
    watch(fd, "?stream");
    client_read_head(fd, &a);
    fake_forget(b.engine);

    int other = client_open();

    for (unsigned sent = 0; sent < EVENTS; sent++) {
        fake_emit(b.engine, KEY, 1, BYTES);
        client_send(other, GET_ONE); /* so that the server sees each event on its own */
        client_read(other, "GET", &a);
        if (sent % EVENTS_PER_READ == 0)
            ck_assert(client_read_chunk(fd, &a));
    }
    ck_assert_uint_eq(overflows(), 0);
    answer_fini(&a);
    close(other);
    close(fd);
}

/* Not held up by those beside them that have gone or do not read. */
TEST(events_reach_those_who_read)
{
    enum { ROUNDS = 8, CLIENTS = 10 * ROUNDS, BYTES = 60000 };
    struct answer a = {0};
    int fds[CLIENTS];

    for (unsigned i = 0; i < CLIENTS; i++) {
        fds[i] = client_open();
        watch(fds[i], "?stream");
        client_read_head(fds[i], &a);
    }
    for (unsigned round = 0; round < ROUNDS; round++) {
        client_gone(fds[round]);
        fake_emit(b.engine, KEY, 2, round % 2 == 0 ? BYTES : 0);
        for (unsigned i = 2 * ROUNDS; i < CLIENTS; i++) {
            buf_clear(&a.body);
            while (strstr(buf_cstr(&a.body), "\"}\n{\"index\":2,") == NULL ||
                   a.body.ptr[a.body.len - 1] != '\n')
                ck_assert(client_read_chunk(fds[i], &a));
        }
    }
    for (unsigned i = ROUNDS; i < CLIENTS; i++)
        close(fds[i]);
    UNTIL(fake_watches(b.engine) == 0 && open_watches() == 0);
    answer_fini(&a);
}

/* History may be longer than the limit of live events. */
TEST(long_history_is_no_overflow)
{
    struct answer a = {0};
    unsigned lines = 0;
    int fd = client_open();

    client_send(fd, "GET /watch/a?stream HTTP/1.1\r\nHost: x\r\n\r\n");
    client_read_head(fd, &a);
    close(fd);
    fd = client_open();
    client_send(fd, "GET /watch/a?past=900 HTTP/1.0\r\n\r\n");
    client_read_head(fd, &a);
    for (char c; recv(fd, &c, 1, 0) == 1;)
        lines += c == '\n';
    ck_assert_uint_eq(lines, 1); /* a long poll takes the first */
    ck_assert_uint_eq(overflows(), 0);
    answer_fini(&a);
    close(fd);
}

static unsigned crowd(void)
{
    struct rlimit fds;

    getrlimit(RLIMIT_NOFILE, &fds);
    return fds.rlim_cur > 3200 ? 1000 : (unsigned)(fds.rlim_cur - 200) / 3;
}

TEST(crowd_comes_and_goes)
{
    unsigned n = crowd();
    struct answer a = {0};
    struct http_server_stats st;
    int *fds = malloc(n * sizeof(int));

    for (unsigned i = 0; i < n; i++) {
        fds[i] = client_open();
        watch(fds[i], i % 2 == 0 ? "?stream" : "");
    }
    UNTIL(fake_watches(b.engine) == n && open_watches() == n);
    for (unsigned i = 0; i < n; i++)
        client_read_head(fds[i], &a);
    fake_emit(b.engine, KEY, 1, 0);
    for (unsigned i = 0; i < n; i++)
        ck_assert(client_read_chunk(fds[i], &a));
    for (unsigned i = 0; i < n; i++) {
        if (i % 3 == 0)
            client_gone(fds[i]);
        else
            close(fds[i]);
    }
    UNTIL(fake_watches(b.engine) == 0 && open_watches() == 0);
    UNTIL((http_server_stats(b.server, &st), st.connections == 0));
    free(fds);
    answer_fini(&a);
}

/* Clients that leave at every stage of opening, while events come. */
TEST(clients_leave_at_any_time)
{
    unsigned seed = 7;
    struct http_server_stats st;

    for (unsigned i = 0; i < 1500; i++) {
        int fd = client_open();

        seed = seed * 1103515245 + 12345;
        watch(fd, (seed >> 16) % 2 == 0 ? "?stream" : "");
        if ((seed >> 17) % 3 == 0)
            fake_emit(b.engine, KEY, 2, 0);
        if ((seed >> 20) % 2 == 0)
            client_gone(fd);
        else
            close(fd);
    }
    UNTIL((http_server_stats(b.server, &st), st.connections == 0 && st.watches == 0));
    UNTIL(fake_watches(b.engine) == 0);
}
