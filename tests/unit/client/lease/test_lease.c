/* A server keeps a lease for its TTL from the moment at which it got the request. So the holder
 * must count from before that moment, however late the response comes. */
#include "base/clock.h"
#include "client/lease/lease.h"
#include "test.h"

#include <arpa/inet.h>
#include <pthread.h>
#include <stdio.h>
#include <unistd.h>

#define TTL_S 600
#define EVENT "{\"action\":\"renew\",\"node\":{\"key\":\"/l\",\"createdIndex\":7}}"

struct server {
    int listener;
    pthread_t thread;
    uint64_t started_ns, asked_ns;
};

static void *serve_once(void *server)
{
    struct server *s = server;
    char request[4096];
    int fd = accept(s->listener, NULL, NULL);

    CP_ASSERT(read(fd, request, sizeof(request)) > 0);
    s->asked_ns = lease_clock_ns();
    dprintf(fd, "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: %zu\r\n\r\n" EVENT,
            strlen(EVENT));
    while (read(fd, request, sizeof(request)) > 0)
        continue;
    close(fd);
    return NULL;
}

static void listen_for(struct server *s, struct client *c)
{
    struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t len = sizeof(at);
    struct buf why = {0};
    char url[32];

    s->listener = socket(AF_INET, SOCK_STREAM, 0);
    CP_ASSERT(s->listener >= 0);
    ck_assert_int_eq(bind(s->listener, (struct sockaddr *)&at, len), 0);
    ck_assert_int_eq(listen(s->listener, 1), 0);
    ck_assert_int_eq(getsockname(s->listener, (struct sockaddr *)&at, &len), 0);
    snprintf(url, sizeof(url), "http://127.0.0.1:%u", ntohs(at.sin_port));
    ck_assert_int_eq(endpoints_add(&c->endpoints, span_of(url), &why), 0);
}

static void expect_request(struct server *s)
{
    s->started_ns = lease_clock_ns();
    ck_assert_int_eq(pthread_create(&s->thread, NULL, serve_once, s), 0);
}

static void assert_counts_from_request(struct server *s, const struct lease *l)
{
    ck_assert_int_eq(pthread_join(s->thread, NULL), 0);
    ck_assert_uint_ge(l->timing.renewed_ns, s->started_ns);
    ck_assert_uint_le(l->timing.renewed_ns, s->asked_ns);
    ck_assert_uint_eq(l->timing.ttl_ns, TTL_S * NS_PER_S);
}

/* With _i, the lease is one that an earlier process has left. */
TEST(a_holder_counts_its_ttl_from_the_request, .times = 2)
{
    struct client c = {.http = http_new(&(struct http_tls){"", "", "", "", false})};
    struct server s;
    struct lease l;
    struct fail f = {0};
    enum lease_outcome outcome;

    listen_for(&s, &c);
    expect_request(&s);
    ck_assert_int_eq(_i ? lease_resume(&l, &c, USUAL_LIMIT, "/l", TTL_S, 7, &f)
                        : lease_take(&l, &c, USUAL_LIMIT, "/l", TTL_S, "me", &f),
                     0);
    assert_counts_from_request(&s, &l);

    expect_request(&s);
    lease_renew(&l);
    while ((outcome = lease_wait(&l, NULL, 0)) == LEASE_NOTHING)
        continue;
    ck_assert_int_eq(outcome, LEASE_RENEWED);
    assert_counts_from_request(&s, &l);

    lease_fini(&l);
    fail_fini(&f);
    client_fini(&c);
    close(s.listener);
}
