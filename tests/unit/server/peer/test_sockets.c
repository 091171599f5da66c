/* Sockets that libcurl closes later than the streams on them end, as it does over TLS from 8.9 on.
 * Here a duplicate keeps them open, with any version. */
#include "rig.h"

#include <dlfcn.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

TEST_DEFAULTS(.setup = nodes_setup, .teardown = nodes_teardown);

#define KEPT_MAX 32

struct keeper {
    atomic_bool on;
    atomic_uint n; /* streams that were dialled */
    int fds[KEPT_MAX];
};

static struct keeper *keeper(void)
{
    static struct keeper k;

    return &k;
}

/* Takes the place of libc's. A socket that is about to connect gets TCP_USER_TIMEOUT. */
int setsockopt(int fd, int level, int name, const void *value, socklen_t n)
{
    int (*libc)(int, int, int, const void *, socklen_t);
    void *found = dlsym(RTLD_NEXT, "setsockopt");
    struct sockaddr_storage peer;
    socklen_t len = sizeof(peer);
    struct keeper *k = keeper();

    memcpy(&libc, &found, sizeof(libc));
    if (atomic_load(&k->on) && level == IPPROTO_TCP && name == TCP_USER_TIMEOUT &&
        getpeername(fd, (struct sockaddr *)&peer, &len) != 0) {
        unsigned at = atomic_fetch_add(&k->n, 1);

        if (at < KEPT_MAX)
            k->fds[at] = dup(fd);
    }
    return libc(fd, level, name, value, n);
}

/* It also forgets them, since the next test may run in this process and reuse their numbers. */
static void close_kept(void)
{
    struct keeper *k = keeper();

    atomic_store(&k->on, false);
    for (unsigned i = 0; i < atomic_load(&k->n) && i < KEPT_MAX; i++)
        ck_assert_int_eq(close(k->fds[i]), 0);
    atomic_store(&k->n, 0);
}

/* A dials anew because B's stream to it ends; B then hangs up the old one. */
TEST(the_end_of_an_old_stream_leaves_the_new_one)
{
    node_open(&a);
    node_open(&b);
    node_meet(&b, &a);
    node_reach(&b, &a, 1);
    atomic_store(&keeper()->on, true);
    node_meet(&a, &b);
    node_reach(&a, &b, 1);
    node_tell(&b, NULL, 0);
    while (atomic_load(&keeper()->n) < 2)
        pause_ms(1);
    for (uint64_t i = 0; i < 100; i++) {
        node_reach(&a, &b, i);
        pause_ms(1);
    }
    ck_assert_uint_eq(atomic_load(&keeper()->n), 2);
    close_kept();
}

/* For the sanitizer: the event of its socket comes when the line is gone. */
TEST(a_dropped_peer_may_hang_up_late)
{
    node_open(&b);
    atomic_store(&keeper()->on, true);
    node_meet(&a, &b);
    node_reach(&a, &b, 1);
    node_tell(&a, NULL, 0);
    node_close(&b);
    node_open(&b);
    node_meet(&a, &b);
    node_reach(&a, &b, 2);
    close_kept();
}

static int tcp_option(int fd, int name)
{
    int value;

    ck_assert_int_eq(getsockopt(fd, IPPROTO_TCP, name, &value, &(socklen_t){sizeof(value)}), 0);
    return value;
}

/* Linux ends the connection at the first time for a probe that is not before the timeout. */
static void assert_survives_a_lost_probe(int fd)
{
    int second_probe_s = tcp_option(fd, TCP_KEEPIDLE) + tcp_option(fd, TCP_KEEPINTVL);
    int timeout_ms = tcp_option(fd, TCP_USER_TIMEOUT);

    ck_assert_int_lt(second_probe_s * 1000, timeout_ms);
    ck_assert_int_le(timeout_ms, 5000);
}

/* A proxy makes its calls in the same way. Accepted sockets inherit the times of the listener. */
TEST(one_lost_probe_ends_no_connection)
{
    node_open(&b);
    atomic_store(&keeper()->on, true);
    node_meet(&a, &b);
    node_reach(&a, &b, 1);
    assert_survives_a_lost_probe(keeper()->fds[0]);
    assert_survives_a_lost_probe(b.fd);
    close_kept();
}
