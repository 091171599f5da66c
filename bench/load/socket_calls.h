/* A list of recv and send, which never wait and raise no signal. */
#pragma once

#include <errno.h>
#include <stdbool.h>
#include <stddef.h>
#include <sys/socket.h>

#define SOCKET_CALLS_MAX 64

struct socket_call {
    int fd;
    bool sends; /* else it receives */
    void *bytes;
    size_t len;     /* 0: there is nothing to do */
    ssize_t result; /* of recv or send, or -errno */
};

static inline void socket_calls_run(struct socket_call *calls, unsigned n)
{
    for (struct socket_call *c = calls; c < calls + n; c++) {
        c->result = 0;
        if (c->len > 0)
            c->result = c->sends ? send(c->fd, c->bytes, c->len, MSG_DONTWAIT | MSG_NOSIGNAL)
                                 : recv(c->fd, c->bytes, c->len, MSG_DONTWAIT);
        if (c->result < 0)
            c->result = -errno;
    }
}
