/* Listening, limits on connections, draining and stopping. */
#include "client.h"
#include "shortage.h"

#include "base/listen.h"
#include "test.h"

#include <arpa/inet.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#define PUT_OK  "PUT /write HTTP/1.1\r\nHost: x\r\nContent-Length: 2\r\n\r\nok"
#define GET_ONE "GET /size/1 HTTP/1.1\r\nHost: x\r\n\r\n"
#define STREAM  "GET /watch/a?stream HTTP/1.1\r\nHost: x\r\n\r\n"

TEST(port_in_use_says_what_to_do)
{
    struct err e = {0};
    int fd;
    char want[256];

    bench_up();
    ck_assert_int_lt(
        listen_open(&(struct listen_at){"127.0.0.1", b.port, .flag = "listen-client-urls"}, &fd, 1,
                    &e),
        0);
    snprintf(want, sizeof(want),
             "listen on 127.0.0.1:%s: Address already in use; stop what listens there or choose "
             "another --listen-client-urls",
             b.port);
    ck_assert_str_eq(e.text, want);
    ck_assert_int_lt(
        listen_open(&(struct listen_at){"203.0.113.1", "0", .flag = "listen-client-urls"}, &fd, 1,
                    &e),
        0);
    ck_assert_ptr_nonnull(strstr(e.text, "this machine does not have the address"));
    ck_assert_int_lt(
        listen_open(&(struct listen_at){"127.0.0.1", "not a port", .flag = "listen-client-urls"},
                    &fd, 1, &e),
        0);
    ck_assert_ptr_nonnull(strstr(e.text, "listen on 127.0.0.1:not a port: "));
    bench_down();
}

TEST(several_addresses_share_a_port)
{
    struct err e = {0};
    int fds[4];
    int n = listen_open(&(struct listen_at){"", "0", .flag = "listen-client-urls"}, fds, 4, &e);

    ck_assert_msg(n >= 1, "%s", e.text);
    while (n > 0)
        close(fds[--n]);
}

TEST(connections_beyond_the_limit_get_503)
{
    struct answer a = {0};
    struct http_server_stats st;
    int one, two, three;

    bench_start(2, 2);
    one = client_open();
    two = client_open();
    ask(one, "GET", GET_ONE, 200, &a);
    ask(two, "GET", GET_ONE, 200, &a);
    three = client_open();
    client_read(three, "GET", &a);
    ck_assert_int_eq(a.status, 503);
    ck_assert(client_at_end(three));
    close(three);
    close(two);
    UNTIL((http_server_stats(b.server, &st), st.connections == 1));
    three = client_open();
    ask(three, "GET", GET_ONE, 200, &a);
    ask(one, "GET", GET_ONE, 200, &a);
    http_server_stats(b.server, &st);
    ck_assert_uint_eq(st.refused, 1);
    close(one);
    close(three);
    answer_fini(&a);
    bench_down();
}

static void *let_go(void *unused)
{
    struct answer a = {0};
    int idle = *(int *)unused;

    /* The end of the idle connection shows that draining has begun. */
    ck_assert(client_at_end(idle));
    fake_hold(b.engine, false);
    answer_fini(&a);
    return NULL;
}

TEST(a_lack_of_descriptors_passes)
{
    struct answer a = {0};

    bench_up();
    shortage_begin(2);

    int fd = client_open();

    ask(fd, "GET", GET_ONE, 200, &a);
    ck_assert_uint_eq(shortage_left(), 0);
    shortage_end();
    close(fd);
    answer_fini(&a);
    bench_down();
}

TEST(drain_answers_writes_and_ends_watches)
{
    struct answer a = {0};
    int idle, writer, watcher, uploader;
    pthread_t t;

    bench_up();
    idle = client_open();
    writer = client_open();
    watcher = client_open();
    uploader = client_open();
    ask(idle, "GET", GET_ONE, 200, &a);
    client_send(watcher, STREAM);
    client_read_head(watcher, &a);
    client_send(
        uploader,
        "PUT /write HTTP/1.1\r\nHost: x\r\nExpect: 100-continue\r\nContent-Length: 2\r\n\r\n");
    client_read_head(uploader, &a); /* 100: its request has begun */
    fake_hold(b.engine, true);
    client_send(writer, PUT_OK);
    UNTIL(fake_waiting(b.engine) == 1 && fake_watches(b.engine) == 1);
    pthread_create(&t, NULL, let_go, &idle);
    http_server_drain(b.server, 20000);
    pthread_join(t, NULL);

    client_read(writer, "PUT", &a);
    ck_assert_int_eq(a.status, 201);
    ck_assert(client_at_end(writer));
    ck_assert(!client_read_chunk(watcher, &a));
    ck_assert(!a.cut);
    ck_assert(client_at_end(watcher));
    ask(uploader, "PUT", "ok", 503, &a);
    ck_assert(span_eq(buf_as_span(&a.body), SPAN("300 etcdserver: server stopped 0\n")));
    ck_assert_str_eq(answer_header(&a, "Connection"), "close");
    ck_assert(client_at_end(uploader));
    ck_assert_uint_eq(fake_watches(b.engine), 0);
    close(idle);
    close(writer);
    close(watcher);
    close(uploader);
    answer_fini(&a);
    bench_down();
}

/* A client may send a request again that comes behind "Connection: close". */
TEST(drain_serves_nothing_behind_its_close)
{
    struct answer a = {0};
    int idle, writer;
    pthread_t t;

    bench_up();
    idle = client_open();
    writer = client_open();
    ask(idle, "GET", GET_ONE, 200, &a);
    fake_hold(b.engine, true);
    client_send(writer, PUT_OK PUT_OK);
    UNTIL(fake_waiting(b.engine) == 1);
    pthread_create(&t, NULL, let_go, &idle);
    http_server_drain(b.server, 20000);
    pthread_join(t, NULL);

    client_read(writer, "PUT", &a);
    ck_assert_int_eq(a.status, 201);
    ck_assert_str_eq(answer_header(&a, "Connection"), "close");
    ck_assert(client_at_end(writer));
    close(idle);
    close(writer);
    answer_fini(&a);
    bench_down();
}

/* Who comes while the server stops, or has come without a request yet, is told so. */
TEST(drain_answers_who_has_just_come)
{
    struct answer a = {0};
    int silent, idle, late;

    bench_up();
    idle = client_open();
    silent = client_open();
    ask(idle, "GET", GET_ONE, 200, &a);
    http_server_drain(b.server, 20000);
    ck_assert(client_at_end(idle));
    late = client_open();
    ask(late, "GET", GET_ONE, 503, &a);
    ck_assert_str_eq(answer_header(&a, "Connection"), "close");
    ck_assert_str_eq(answer_header(&a, "Retry-After"), "1");
    ck_assert(client_at_end(late));
    ask(silent, "GET", GET_ONE, 503, &a);
    ck_assert(client_at_end(silent));
    close(idle);
    close(silent);
    close(late);
    answer_fini(&a);
    bench_down();
}

/* Connects, asks and closes until nobody listens any more. Whoever got a connection got an answer.
 */
static void *knock(void *unused)
{
    struct sockaddr_in at = {.sin_family = AF_INET};
    struct timeval patience = {.tv_sec = 30};
    intptr_t lost = 0;

    (void)unused;
    at.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    at.sin_port = htons((uint16_t)atoi(b.port));
    for (;;) {
        char head[13] = {0};
        int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

        setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof(patience));
        if (connect(fd, (struct sockaddr *)&at, sizeof(at)) < 0) {
            close(fd);
            return (void *)lost;
        }
        (void)!send(fd, GET_ONE, sizeof(GET_ONE) - 1, MSG_NOSIGNAL);
        if (recv(fd, head, 12, MSG_WAITALL) != 12 ||
            (strcmp(head, "HTTP/1.1 200") != 0 && strcmp(head, "HTTP/1.1 503") != 0))
            lost++;
        close(fd);
    }
}

TEST(no_new_connection_is_reset_at_the_end, .times = 5)
{
    struct http_server_stats st;
    pthread_t threads[16];
    void *lost;

    bench_up();
    for (size_t i = 0; i < CP_COUNT(threads); i++)
        ck_assert_int_eq(pthread_create(&threads[i], NULL, knock, NULL), 0);
    UNTIL((http_server_stats(b.server, &st), st.connections > 0));
    bench_down();
    for (size_t i = 0; i < CP_COUNT(threads); i++) {
        pthread_join(threads[i], &lost);
        ck_assert_int_eq((intptr_t)lost, 0);
    }
}

/* The service manager keeps the socket open: the next server finds who waits there. */
TEST(a_kept_socket_loses_nobody)
{
    struct answer a = {0};
    int fd;

    b.listen_kept = true;
    bench_up();
    http_server_drain(b.server, 20000);
    fd = client_open();
    client_send(fd, GET_ONE);
    bench_next();
    client_read(fd, "GET", &a);
    ck_assert_int_eq(a.status, 200);
    close(fd);
    answer_fini(&a);
    bench_down();
    b.listen_kept = false;
}

/* The grace is over while a write waits: what the engine answers later is still delivered before
 * the end. */
TEST(drain_gives_up_after_its_grace)
{
    struct answer a = {0};
    int fd;

    bench_up();
    fd = client_open();
    fake_hold(b.engine, true);
    client_send(fd, PUT_OK);
    UNTIL(fake_waiting(b.engine) == 1);
    http_server_drain(b.server, 1);
    fake_hold(b.engine, false);
    client_read(fd, "PUT", &a);
    ck_assert_int_eq(a.status, 201);
    close(fd);
    answer_fini(&a);
    bench_down();
}

TEST(stop_with_clients_of_every_kind)
{
    struct answer a = {0};
    int fds[40];

    bench_start(3, 0);
    for (size_t i = 0; i < CP_COUNT(fds); i++) {
        fds[i] = client_open();
        switch (i % 5) {
        case 0:
            client_send(fds[i], STREAM);
            client_read_head(fds[i], &a);
            break;
        case 1:
            ask(fds[i], "GET", GET_ONE, 200, &a);
            break;
        case 2:
            client_send(fds[i], "PUT /write HTTP/1.1\r\nHost: x\r\nContent-Le");
            break;
        case 3:
            client_send(fds[i], "GET /list/50000000 HTTP/1.1\r\nHost: x\r\n\r\n");
            client_read_head(fds[i], &a);
            break;
        default:
            break;
        }
    }
    http_server_drain(b.server, 1);
    bench_down();
    for (size_t i = 0; i < CP_COUNT(fds); i++)
        close(fds[i]);
    answer_fini(&a);
}

TEST(new_and_stop_without_start)
{
    struct err e = {0};
    struct http_server *d;
    struct http_server_conf conf = {.workers = 3};

    ck_assert_int_eq(http_server_new(&d, &conf, &e), 0);
    http_server_turn_end(d, 0);
    http_server_drain(d, 1000);
    http_server_stop(d);
}
