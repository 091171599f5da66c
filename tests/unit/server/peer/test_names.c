/* Names of peers, which may mean another address after a while. */
#include "rig.h"

#include <arpa/inet.h>
#include <dlfcn.h>
#include <netdb.h>
#include <poll.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

TEST_DEFAULTS(.setup = nodes_setup, .teardown = nodes_teardown);

#define MOVING "moving.test"
#define STUCK  "stuck.test"

static atomic_uint stuck_lookups;

/* Takes the place of libc's, for libcurl too: MOVING is at 127.0.0.1 the first time somebody asks,
 * then at 127.0.0.2. Each test is a process of its own. */
int getaddrinfo(const char *name, const char *service, const struct addrinfo *hints,
                struct addrinfo **out)
{
    static atomic_uint asked;
    int (*libc)(const char *, const char *, const struct addrinfo *, struct addrinfo **);
    void *found = dlsym(RTLD_NEXT, "getaddrinfo");

    if (hints != NULL && hints->ai_family == AF_INET6) /* libcurl 8.20 asks once for each family */
        return EAI_NONAME;
    memcpy(&libc, &found, sizeof(libc));
    if (name != NULL && strcmp(name, MOVING) == 0)
        name = atomic_fetch_add(&asked, 1) == 0 ? "127.0.0.1" : "127.0.0.2";
    if (name != NULL && strstr(name, STUCK) != NULL) {
        stuck_lookups++;
        for (;;)
            pause();
    }
    return libc(name, service, hints, out);
}

/* PORT 0: any. -1: it is taken. */
static int listen_at(uint32_t address, in_port_t *port)
{
    struct sockaddr_in at = {
        .sin_family = AF_INET, .sin_addr.s_addr = htonl(address), .sin_port = *port};
    socklen_t len = sizeof(at);
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

    if (bind(fd, (struct sockaddr *)&at, len) != 0 || listen(fd, 16) != 0) {
        close(fd);
        return -1;
    }
    ck_assert_int_eq(getsockname(fd, (struct sockaddr *)&at, &len), 0);
    *port = at.sin_port;
    return fd;
}

TEST(each_dial_looks_the_name_up)
{
    struct pollfd at[2] = {{.fd = -1, .events = POLLIN}, {.fd = -1, .events = POLLIN}};
    in_port_t port;
    char url[64];

    while (at[1].fd < 0) { /* the same port at both addresses */
        close(at[0].fd);
        port = 0;
        at[0].fd = listen_at(INADDR_LOOPBACK, &port);
        at[1].fd = listen_at(INADDR_LOOPBACK + 1, &port);
    }
    snprintf(url, sizeof(url), "http://" MOVING ":%u", ntohs(port));
    node_tell(&a, &(struct wire_peer){.id = 2, .n_urls = 1, .urls = {span_of(url)}}, 1);
    for (unsigned i = 0; i < 2; i++) {
        ck_assert_int_eq(poll(at, 2, -1), 1);
        ck_assert_msg(at[i].revents == POLLIN, "call %u went to the wrong address", i + 1);
        close(accept(at[i].fd, NULL, NULL));
    }
    close(at[0].fd);
    close(at[1].fd);
}

/* Neither when the call times out, nor when the member stops. */
TEST(a_look_up_that_hangs_blocks_nothing)
{
    const struct wire_peer peers[] = {
        {.id = 2, .n_urls = 1, .urls = {span_of(b.url)}},
        {.id = 3,
         .n_urls = 2,
         .urls = {SPAN("http://a." STUCK ":1"), SPAN("http://b." STUCK ":1")}}};

    node_open(&b);
    node_tell(&a, peers, 2);
    while (stuck_lookups < 2) /* the second one begins when the first call has been given up */
        pause_ms(10);
    node_reach(&a, &b, 1);
}
