/* socket_batch: its calls have the results of recv and send. */
#include "net/httpd/socket_batch.h"

#include "test_httpd.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define PAIRS (SOCKET_BATCH_MAX / 2)

static struct fixture {
    struct socket_batch *batch;
    int pairs[PAIRS][2];
} f;

static void setup(struct socket_batch *batch)
{
    f.batch = batch;
    for (unsigned i = 0; i < PAIRS; i++)
        ck_assert_int_eq(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, f.pairs[i]), 0);
}

static void setup_together(void)
{
    setup(socket_batch_new());
}

static void setup_alone(void)
{
    setup(socket_batch_new_plain());
}

static void teardown(void)
{
    for (unsigned i = 0; i < PAIRS; i++) {
        close(f.pairs[i][0]);
        close(f.pairs[i][1]);
    }
    socket_batch_free(f.batch);
}

START_TEST(bytes_reach_their_sockets)
{
    struct socket_call calls[2 * PAIRS];
    char out[PAIRS], in[PAIRS];

    /* More calls than the ring has places, so that they come round. */
    for (unsigned round = 0; round < 5; round++) {
        for (unsigned i = 0; i < PAIRS; i++) {
            out[i] = (char)(round + i);
            calls[2 * i] = (struct socket_call){
                .fd = f.pairs[i][0], .sends = true, .bytes = &out[i], .len = 1};
            calls[2 * i + 1] = (struct socket_call){.fd = f.pairs[i][1], .bytes = &in[i], .len = 1};
        }
        socket_batch_run(f.batch, calls, 2 * PAIRS);
        for (unsigned i = 0; i < 2 * PAIRS; i++)
            ck_assert_int_eq(calls[i].result, 1);
        ck_assert_mem_eq(in, out, PAIRS);
    }
}
END_TEST

START_TEST(results_are_those_of_the_calls)
{
    char text[8] = "text", seen[8] = "", taken[8] = "";
    struct socket_call calls[] = {
        {.fd = f.pairs[0][0], .sends = true, .bytes = text, .len = 4},
        {.fd = f.pairs[0][1], .flags = MSG_PEEK, .bytes = seen, .len = sizeof(seen)},
        {.fd = f.pairs[0][1], .bytes = taken, .len = 3},
        {.fd = f.pairs[1][1], .bytes = taken, .len = 0, .result = 7},
        {.fd = f.pairs[1][1], .bytes = taken + 4, .len = 1},
        {.fd = f.pairs[2][1], .bytes = taken + 4, .len = 1},
        {.fd = f.pairs[2][1], .sends = true, .bytes = text, .len = 4},
        {.fd = -1, .bytes = taken + 4, .len = 1},
    };
    const ssize_t results[] = {4, 4, 3, 7, -EAGAIN, 0, -EPIPE, -EBADF};

    ck_assert_int_eq(shutdown(f.pairs[2][0], SHUT_RDWR), 0);
    socket_batch_run(f.batch, calls, sizeof(calls) / sizeof(calls[0]));
    for (unsigned i = 0; i < sizeof(calls) / sizeof(calls[0]); i++)
        ck_assert_msg(calls[i].result == results[i], "call %u: %zd", i, calls[i].result);
    ck_assert_str_eq(seen, "text");
    ck_assert_str_eq(taken, "tex");
}
END_TEST

/* The ring's descriptor becomes a socket, so that each io_uring_enter fails. */
START_TEST(a_failing_ring_is_given_up)
{
    int ring_fd = dup(f.pairs[0][0]); /* the lowest free number */
    char out = 'x', in[2];
    struct socket_call calls[] = {{.fd = f.pairs[0][0], .sends = true, .bytes = &out, .len = 1},
                                  {.fd = f.pairs[0][1], .bytes = in, .len = sizeof(in)}};

    close(ring_fd);

    struct socket_batch *batch = socket_batch_new();

    if (fcntl(ring_fd, F_GETFD) >= 0) /* else the system has no io_uring */
        ck_assert_int_eq(dup2(f.pairs[1][0], ring_fd), ring_fd);
    for (unsigned round = 0; round < 2; round++) {
        socket_batch_run(batch, calls, 2);
        ck_assert_int_eq(calls[0].result, 1);
        ck_assert_int_eq(calls[1].result, 1);
    }
    socket_batch_free(batch);
}
END_TEST

TCase *socket_batch_case(const char *name, bool together)
{
    TCase *t = tcase_create(name);

    tcase_add_checked_fixture(t, together ? setup_together : setup_alone, teardown);
    tcase_add_test(t, bytes_reach_their_sockets);
    tcase_add_test(t, results_are_those_of_the_calls);
    if (together)
        tcase_add_test(t, a_failing_ring_is_given_up);
    return t;
}
