/* httpd: a stop waits for the request of a client that has just connected or got a response, and
 * for nobody who stays silent. The clock moves only when a test says so. */
#include "base/listen.h"
#include "net/httpd/httpd_priv.h"

#include "own_tls.h"
#include "test.h"

#include <errno.h>
#include <gnutls/gnutls.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define PASSES_MAX 100 /* a worker that waits for a client takes 50 in a second */

static struct {
    struct httpd *httpd;
    struct tls *tls;
    int listen_fd;
    struct sockaddr_in at;
    _Atomic uint64_t mono_ns;
    atomic_uint sockets, handshakes; /* as the worker has them */
    atomic_uint passes;
} f;

static uint64_t mono_ns(void *ctx)
{
    (void)ctx;
    return atomic_load(&f.mono_ns);
}

static const struct clock fake_clock = {.mono_ns = mono_ns};

static void on_head(struct httpd_conn *c, const struct httpd_head *head)
{
    (void)c;
    (void)head;
}

static void on_end(struct httpd_conn *c)
{
    struct httpd_response head = {.status = 200, .headers = httpd_headers(c)};

    httpd_respond(c, &head, (struct httpd_bytes){.span = SPAN("late")});
}

static void on_conn(struct httpd_conn *c)
{
    (void)c;
}

static void on_pass(struct httpd_worker *worker)
{
    const struct loop *w = CP_CONTAINER_OF(worker, struct loop, pub);

    atomic_store(&f.sockets, w->n_sockets);
    if (!list_empty(&worker->conns))
        atomic_store(&f.handshakes,
                     CP_CONTAINER_OF(worker->conns.next, struct conn, pub.place)->in_handshake);
    atomic_fetch_add(&f.passes, 1);
}

static void on_mail(struct httpd_worker *w, struct mail *first)
{
    (void)w;
    (void)first;
}

static const struct httpd_service service = {
    .worker_bytes = sizeof(struct httpd_worker),
    .conn_bytes = sizeof(struct httpd_conn),
    .on_head = on_head,
    .on_end = on_end,
    .on_done = on_conn,
    .on_pass = on_pass,
    .on_mail = on_mail,
};

static void start(bool tls)
{
    socklen_t len = sizeof(f.at);
    struct err e = {0};

    atomic_store(&f.sockets, 0);
    atomic_store(&f.handshakes, 0);
    atomic_store(&f.mono_ns, 1000 * (uint64_t)NS_PER_S);
    f.tls = tls ? own_tls(false) : NULL;
    ck_assert_int_eq(
        listen_open(&(struct listen_at){"127.0.0.1", "0", .flag = "test"}, &f.listen_fd, 1, &e), 1);
    ck_assert_int_eq(getsockname(f.listen_fd, (struct sockaddr *)&f.at, &len), 0);

    struct httpd_conf conf = {.service = &service,
                              .name = "test",
                              .workers = 1,
                              .listen_fds = &f.listen_fd,
                              .listen_tls = &tls,
                              .n_listen = 1,
                              .answers_last = true,
                              .tls = f.tls,
                              .connections_max = 2,
                              .idle_timeout_s = 3600,
                              .head_bytes = 8192,
                              .clock = &fake_clock};

    ck_assert_msg(httpd_new(&f.httpd, &conf, &e) == 0, "%s", e.text);
    ck_assert_msg(httpd_start(f.httpd, &e) == 0, "%s", e.text);
}

static int dial(void)
{
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

    ck_assert_int_eq(connect(fd, (struct sockaddr *)&f.at, sizeof(f.at)), 0);
    return fd;
}

/* Until the worker counts one of them. */
static void wait_for(atomic_uint *count)
{
    while (atomic_load(count) != 1) {
        mailbox_wake(&httpd_worker(f.httpd, 0)->mailbox);
        usleep(1000);
    }
}

static void end(int fd)
{
    httpd_free(f.httpd);
    if (f.tls != NULL)
        tls_free(f.tls);
    close(f.listen_fd);
    close(fd);
}

static void stop_without_waiting(int fd)
{
    atomic_fetch_add(&f.mono_ns, 300 * (uint64_t)NS_PER_MS);

    unsigned before = atomic_load(&f.passes);

    ck_assert(httpd_stop(f.httpd));
    ck_assert_uint_lt(atomic_load(&f.passes) - before, PASSES_MAX);
    end(fd);
}

TEST(not_for_a_silent_client, .times = 2)
{
    start(_i == 1);

    int fd = dial();

    wait_for(&f.sockets);
    stop_without_waiting(fd);
}

/* Nothing that the server says gets through to the client. */
static ssize_t hear_nothing(gnutls_transport_ptr_t session, void *bytes, size_t n)
{
    (void)bytes;
    (void)n;
    gnutls_transport_set_errno(session, EAGAIN);
    return -1;
}

static ssize_t speak(gnutls_transport_ptr_t session, const void *bytes, size_t n)
{
    return send(*(int *)gnutls_session_get_ptr(session), bytes, n, MSG_NOSIGNAL);
}

TEST(not_for_a_handshake_that_does_not_go_on)
{
    gnutls_certificate_credentials_t none;
    gnutls_session_t session;

    start(true);

    int fd = dial();

    ck_assert_int_eq(gnutls_init(&session, GNUTLS_CLIENT | GNUTLS_NONBLOCK), 0);
    ck_assert_int_eq(gnutls_set_default_priority(session), 0);
    ck_assert_int_eq(gnutls_certificate_allocate_credentials(&none), 0);
    ck_assert_int_eq(gnutls_credentials_set(session, GNUTLS_CRD_CERTIFICATE, none), 0);
    gnutls_session_set_ptr(session, &fd);
    gnutls_transport_set_ptr(session, session);
    gnutls_transport_set_pull_function(session, hear_nothing);
    gnutls_transport_set_push_function(session, speak);
    ck_assert_int_eq(gnutls_handshake(session), GNUTLS_E_AGAIN);
    wait_for(&f.handshakes);
    stop_without_waiting(fd);
    gnutls_deinit(session);
    gnutls_certificate_free_credentials(none);
}

static void *stop(void *unused)
{
    (void)unused;
    ck_assert(httpd_stop(f.httpd));
    return NULL;
}

static void ask(int fd)
{
    static const char request[] = "GET / HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n";
    char response[1024] = {0};

    ck_assert_int_eq(send(fd, request, sizeof(request) - 1, MSG_NOSIGNAL), sizeof(request) - 1);
    ck_assert_int_gt(recv(fd, response, sizeof(response) - 1, MSG_WAITALL), 0);
    ck_assert_msg(strstr(response, "late") != NULL, "%s", response);
}

TEST(for_a_client_that_has_just_connected)
{
    pthread_t thread;

    start(false);

    int fd = dial();

    wait_for(&f.sockets);
    ck_assert_int_eq(pthread_create(&thread, NULL, stop, NULL), 0);
    ask(fd);
    ck_assert_int_eq(pthread_join(thread, NULL), 0);
    end(fd);
}

/* Returns a connection that has had a response, and stays open. */
static int dial_and_ask(void)
{
    static const char request[] = "GET / HTTP/1.1\r\nHost: a\r\n\r\n";
    char response[1024] = {0};
    int fd = dial();

    wait_for(&f.sockets);
    atomic_fetch_add(&f.mono_ns, NS_PER_S);
    ck_assert_int_eq(send(fd, request, sizeof(request) - 1, MSG_NOSIGNAL), sizeof(request) - 1);
    while (strstr(response, "late") == NULL)
        ck_assert_int_gt(recv(fd, response + strlen(response), 1, 0), 0);
    for (unsigned before = atomic_load(&f.passes); atomic_load(&f.passes) < before + 2;) {
        mailbox_wake(&httpd_worker(f.httpd, 0)->mailbox);
        usleep(1000);
    }
    return fd;
}

TEST(for_a_client_that_has_just_got_a_response)
{
    pthread_t thread;

    start(false);

    int fd = dial_and_ask();

    ck_assert_int_eq(pthread_create(&thread, NULL, stop, NULL), 0);
    while (atomic_load(&f.httpd->phase) != PHASE_CLOSED)
        usleep(1000);
    ask(fd);
    ck_assert_int_eq(pthread_join(thread, NULL), 0);
    end(fd);
}

TEST(not_for_a_client_that_has_been_idle_since_its_response)
{
    start(false);
    stop_without_waiting(dial_and_ask());
}

static bool is_deferring(void)
{
    int seconds;
    socklen_t len = sizeof(seconds);

    ck_assert_int_eq(getsockopt(f.listen_fd, IPPROTO_TCP, TCP_DEFER_ACCEPT, &seconds, &len), 0);
    return seconds > 0;
}

static void ask_on_new_connections(unsigned count)
{
    for (unsigned i = 0; i < count; i++) {
        int fd = dial();

        ask(fd);
        close(fd);
        while (atomic_load(&f.httpd->connections) > 0)
            usleep(100);
    }
}

TEST(for_a_client_that_the_kernel_holds_back)
{
    pthread_t thread;

    start(false);
    ask_on_new_connections(DEFER_ACCEPTS / 2);
    ck_assert(!is_deferring());
    ask_on_new_connections(DEFER_ACCEPTS);
    ck_assert(is_deferring());
    atomic_fetch_add(&f.mono_ns, 2 * (uint64_t)NS_PER_S);
    ask_on_new_connections(2); /* the first lets the worker read the clock */
    ck_assert(!is_deferring());
    ask_on_new_connections(DEFER_ACCEPTS);
    ck_assert(is_deferring());

    int fd = dial();

    ck_assert_int_eq(pthread_create(&thread, NULL, stop, NULL), 0);
    /* A stop that did not wait would be over by then. */
    for (unsigned before = atomic_load(&f.passes); atomic_load(&f.passes) < before + 6;) {
        ck_assert_uint_ne(atomic_load(&f.httpd->phase), PHASE_CLOSED);
        usleep(1000);
    }
    ask(fd);
    atomic_fetch_add(&f.mono_ns, NS_PER_S);
    ck_assert_int_eq(pthread_join(thread, NULL), 0);
    ck_assert(!is_deferring());
    end(fd);
}
