/* What clients keep in memory follows the member's budget. */
#include "base/memory_budget.h"
#include "client.h"
#include "test.h"

#include <unistd.h>

#define GET(target) "GET " target " HTTP/1.1\r\nHost: x\r\n\r\n"

static struct memory_budget budget;
static struct answer a;

static void setup(void)
{
    memory_budget_init(&budget, 1024 * MIB);
    budget.spare_bytes = SHARE_BODIES * MIB;
    a = (struct answer){0};
    b.memory = &budget;
    bench_up();
}

static void teardown(void)
{
    bench_down();
    b.memory = NULL;
    answer_fini(&a);
}

TEST_DEFAULTS(.setup = setup, .teardown = teardown);

static struct http_server_stats stats(void)
{
    struct http_server_stats s;

    http_server_stats(b.server, &s);
    return s;
}

static int begin_write(size_t bytes)
{
    struct buf text = {0};
    int fd = client_open();

    buf_printf(&text, "PUT /write HTTP/1.1\r\nHost: x\r\nContent-Length: %zu\r\n\r\n", bytes);
    fake_letters(&text, bytes);
    client_send_bytes(fd, text.ptr, text.len);
    buf_fini(&text);
    return fd;
}

static int end_write(int fd)
{
    client_read(fd, "PUT", &a);
    close(fd);
    return a.status;
}

TEST(a_write_counts_until_it_is_answered)
{
    fake_hold(b.engine, true);

    int first = begin_write(MIB / 2);

    UNTIL(fake_waiting(b.engine) == 1);
    ck_assert_int_eq(end_write(begin_write(MIB / 2 + 1)), 503);

    int second = begin_write(MIB / 2), small = begin_write(100);

    UNTIL(fake_waiting(b.engine) == 3);
    fake_hold(b.engine, false);
    ck_assert_int_eq(end_write(first), 201);
    ck_assert_int_eq(end_write(second), 201);
    ck_assert_int_eq(end_write(small), 201);
    UNTIL(stats().connections == 0);
    ck_assert_int_eq(end_write(begin_write(2 * MIB)), 201); /* one always passes */
}

TEST(a_stalled_watcher_is_closed_and_an_idle_one_stays)
{
    int stalled = client_open(), idle = client_open();

    client_send(stalled, GET("/watch/a?stream"));
    client_read_head(stalled, &a);
    client_send(idle, GET("/watch/b?stream"));
    client_read_head(idle, &a);
    fake_emit(b.engine, "/a", 20, MIB);
    UNTIL(stats().watches == 1);
    fake_emit(b.engine, "/b", 1, 0);
    ck_assert(client_read_chunk(idle, &a));
    close(stalled);
    close(idle);
}

TEST(a_listing_gives_its_version_back)
{
    int fd = client_open();

    client_send(fd, GET("/list/50000000"));
    client_read_head(fd, &a);
    ck_assert_uint_eq(fake_listings(), 1);
    atomic_store(&budget.wants_pins_back, true);
    UNTIL(fake_listings() == 0);
    while (client_read_chunk(fd, &a))
        buf_clear(&a.body);
    ck_assert(a.cut);
    close(fd);
}

TEST(few_clients_get_in_without_memory)
{
    int fds[257];

    atomic_store(&budget.spare_bytes, MEMORY_LIMIT_MIN);
    atomic_store(&budget.exhausted, true);
    for (size_t i = 0; i < CP_COUNT(fds); i++) {
        fds[i] = client_open();
        if (i < 256)
            client_send(fds[i], GET("/size/1"));
        client_read(fds[i], "GET", &a);
        ck_assert_int_eq(a.status, i < 256 ? 200 : 503);
    }
    for (size_t i = 0; i < CP_COUNT(fds); i++)
        close(fds[i]);
}
