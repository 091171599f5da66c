/* What clients keep in memory follows the member's budget. */
#include "base/mem.h"
#include "base/memory/memory_budget.h"
#include "client.h"
#include "test.h"

#include <sys/socket.h>
#include <unistd.h>

#define GET(target) "GET " target " HTTP/1.1\r\nHost: x\r\n\r\n"

static struct memory_budget budget;
static struct answer a;

static void setup(void)
{
    memory_budget_init(&budget, MIB * MIB);
    budget.spare_bytes = 6 * MIB; /* 2 MiB for reads, 1.5 for writes, and 1 for bodies */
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

#define PATIENT "User-Agent: test\r\n" /* without it, the client is taken for copse's own */

static unsigned waiting(enum memory_pool pool)
{
    return atomic_load(&budget.clients.pools[pool].n_waiting);
}

static size_t held_bytes(enum memory_pool pool)
{
    return atomic_load(&budget.clients.pools[pool].held_bytes);
}

static void send_letters(int fd, size_t bytes)
{
    struct buf text = {0};

    fake_letters(&text, bytes);
    client_send_bytes(fd, text.ptr, text.len);
    buf_fini(&text);
}

static int begin_upload(const char *header, size_t announced_bytes, size_t bytes)
{
    char *head = mem_printf("PUT /write HTTP/1.1\r\nHost: x\r\n%sContent-Length: %zu\r\n\r\n",
                            header, announced_bytes);
    int fd = client_open();

    client_send(fd, head);
    mem_free(head);
    send_letters(fd, bytes);
    return fd;
}

static int begin_write(size_t bytes)
{
    return begin_upload(PATIENT, bytes, bytes);
}

static int end_write(int fd)
{
    client_read(fd, "PUT", &a);
    close(fd);
    return a.status;
}

/* Two writes take all memory for writes, and are not answered until the engine is released. */
static void fill_writes(int fds[2])
{
    fake_hold(b.engine, true);
    for (unsigned i = 0; i < 2; i++) {
        fds[i] = begin_write(MIB / 4 * 3);
        UNTIL(fake_waiting(b.engine) == i + 1);
    }
}

static void end_writes(const int fds[2])
{
    fake_hold(b.engine, false);
    ck_assert_int_eq(end_write(fds[0]), 201);
    ck_assert_int_eq(end_write(fds[1]), 201);
}

TEST(a_write_waits_for_memory_and_a_small_one_passes)
{
    int first[2];

    fill_writes(first);

    int large = begin_write(MIB / 2), small = begin_write(100);

    UNTIL(waiting(POOL_WRITES) == 1 && fake_waiting(b.engine) == 3);
    end_writes(first);
    ck_assert_int_eq(end_write(large), 201);
    ck_assert_uint_eq(a.body.len, MIB / 2);
    ck_assert_int_eq(end_write(small), 201);
    ck_assert_int_eq(end_write(begin_write(2 * MIB)), 201); /* larger than its pools */
}

TEST(a_body_waits_in_its_socket_and_arrives_whole)
{
    int first[2], later[2];
    struct buf letters = {0};

    fill_writes(first);
    for (unsigned i = 0; i < 2; i++)
        later[i] = begin_write(MIB / 2);
    UNTIL(waiting(POOL_WRITES) == 2);

    int last = begin_write(30000);

    UNTIL(waiting(POOL_BODIES) == 1);
    end_writes(first);
    end_writes(later);
    ck_assert_int_eq(end_write(last), 201);
    fake_letters(&letters, 30000);
    ck_assert(span_eq(buf_as_span(&a.body), buf_as_span(&letters)));
    buf_fini(&letters);
}

TEST(an_impatient_client_gets_503_while_others_still_wait)
{
    int first[2];

    fill_writes(first);

    int patient = begin_write(20000), own = begin_upload("", 20000, 20000);
    int go = begin_upload("User-Agent: Go-http-client/1.1\r\n", 20000, 20000);

    ck_assert_int_eq(end_write(own), 503);
    ck_assert_int_eq(end_write(go), 503);
    end_writes(first);
    ck_assert_int_eq(end_write(patient), 201);
}

TEST(a_write_that_has_waited_is_not_done_for_a_client_that_has_left)
{
    int first[2];

    fill_writes(first);

    int fd = begin_write(20000);

    UNTIL(waiting(POOL_WRITES) == 1);
    ck_assert_int_eq(shutdown(fd, SHUT_WR), 0);
    end_writes(first);
    ck_assert_int_eq(end_write(fd), 503);

    fd = begin_write(20000); /* it does not wait, so it is served after a half-close */
    ck_assert_int_eq(shutdown(fd, SHUT_WR), 0);
    ck_assert_int_eq(end_write(fd), 201);
}

TEST(a_waiting_write_gets_503_when_the_server_stops)
{
    int first[2];

    fill_writes(first);

    int fd = begin_write(20000);

    UNTIL(waiting(POOL_WRITES) == 1);
    http_server_drain(b.server, 1);
    ck_assert_int_eq(end_write(fd), 503);
    end_writes(first);
}

TEST(a_body_that_pauses_holds_only_what_has_come)
{
    int slow = begin_upload(PATIENT, MIB / 4 * 3, 20000);

    UNTIL(held_bytes(POOL_BODIES) > 0);
    ck_assert_int_eq(end_write(begin_write(MIB / 2)), 201);
    send_letters(slow, MIB / 4 * 3 - 20000);
    ck_assert_int_eq(end_write(slow), 201);
}

TEST(a_body_that_trickles_holds_little_more_than_what_has_come)
{
    size_t sent_bytes = 20000;
    int slow = begin_upload(PATIENT, MIB / 4 * 3, sent_bytes), fd;

    UNTIL(held_bytes(POOL_BODIES) > 0);
    fd = begin_upload(PATIENT, MIB / 2, 20000);
    for (; held_bytes(POOL_BODIES) == MIB / 4 * 3; sent_bytes++) {
        send_letters(slow, 1);
        usleep(1000);
    }
    send_letters(slow, MIB / 4 * 3 - sent_bytes);
    send_letters(fd, MIB / 2 - 20000);
    ck_assert_int_eq(end_write(fd), 201);
    ck_assert_int_eq(end_write(slow), 201);
}

TEST(a_stalled_upload_is_refused_when_another_needs_its_memory)
{
    int slow = begin_upload(PATIENT, MIB / 4 * 3, MIB / 4 * 3 - 1);

    UNTIL(held_bytes(POOL_BODIES) > 0);
    ck_assert_int_eq(end_write(begin_write(MIB / 2)), 201);
    send_letters(slow, 1);
    ck_assert_int_eq(end_write(slow), 503);
}

TEST(a_stalled_reader_is_cut_when_another_needs_its_memory)
{
    int slow = client_open(), fd = client_open();

    client_send(slow, GET("/size/30000000"));
    client_read_head(slow, &a);
    ck_assert_int_eq(end_write(begin_write(MIB / 2)), 201);
    ck_assert_uint_gt(held_bytes(POOL_READS), 0); /* the write has not needed it */
    ask(fd, "GET", "GET /size/1000000 HTTP/1.1\r\nHost: x\r\n" PATIENT "\r\n", 200, &a);
    while (client_read_chunk(slow, &a))
        buf_clear(&a.body);
    ck_assert(a.cut);
    close(slow);
    close(fd);
}

TEST(a_stalled_watcher_is_closed_and_an_idle_one_stays)
{
    int stalled = client_open(), idle = client_open();

    atomic_store(&budget.free_bytes, 0);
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
