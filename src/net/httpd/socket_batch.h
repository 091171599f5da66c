/* socket_batch: many recv and send for the price of one system call, with io_uring. Where the
 * system has none, or forbids it, they are made one by one. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <sys/types.h>

#define SOCKET_BATCH_MAX 64 /* calls that are made together */

struct socket_call {
    int fd;
    bool sends; /* else it receives */
    int flags;  /* of recv or send; they never wait, and no signal comes */
    void *bytes;
    size_t len;     /* 0: there is nothing to do */
    ssize_t result; /* of recv or send, or -errno */
};

/* Belongs to the thread that has made it. When it is freed before that thread ends, the kernel
 * interrupts the thread: one of its system calls may fail with EINTR. */
struct socket_batch;

struct socket_batch *socket_batch_new(void);
/* One that makes all calls one by one. */
struct socket_batch *socket_batch_new_plain(void);
/* NULL is fine. */
void socket_batch_free(struct socket_batch *b);
/* Makes CALLS, up to SOCKET_BATCH_MAX of them, in this order. */
void socket_batch_run(struct socket_batch *b, struct socket_call *calls, unsigned n);
