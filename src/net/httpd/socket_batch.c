#include "net/httpd/socket_batch.h"

#include "base/check.h"
#include "base/mem.h"

#include <errno.h>
#include <sys/socket.h>

static void make_alone(struct socket_call *c)
{
    int flags = c->flags | MSG_DONTWAIT | MSG_NOSIGNAL;

    c->result =
        c->sends ? send(c->fd, c->bytes, c->len, flags) : recv(c->fd, c->bytes, c->len, flags);
    if (c->result < 0)
        c->result = -errno;
}

#ifdef HAVE_LIBURING
#include <liburing.h>

#define FAILURES_MAX 16 /* of one batch; then the ring is given up */

struct socket_batch {
    bool has_ring; /* else the calls are made one by one */
    struct io_uring ring;
};

static bool ring_works(struct io_uring *ring)
{
    /* The feature came with Linux 5.7, a version after recv and send. */
    if ((ring->features & IORING_FEAT_FAST_POLL) == 0)
        return false;
    io_uring_prep_nop(io_uring_get_sqe(ring));
    if (io_uring_submit_and_wait(ring, 1) != 1)
        return false;
    io_uring_cq_advance(ring, 1);
    return true;
}

static void open_ring(struct socket_batch *b)
{
    if (io_uring_queue_init(SOCKET_BATCH_MAX, &b->ring, 0) < 0)
        return;
    b->has_ring = ring_works(&b->ring);
    if (!b->has_ring)
        io_uring_queue_exit(&b->ring);
}

static void close_ring(struct socket_batch *b)
{
    if (b->has_ring)
        io_uring_queue_exit(&b->ring);
}

/* Reads the results that there are, and gives their number. */
static unsigned read_results(struct io_uring *ring, struct socket_call *calls)
{
    const struct io_uring_cqe *done;
    unsigned head, n = 0;

    io_uring_for_each_cqe(ring, head, done)
    {
        calls[done->user_data].result = done->res;
        n++;
    }
    io_uring_cq_advance(ring, n);
    return n;
}

/* Makes the calls that the kernel has not taken one by one, and all later ones. A call that it has
 * taken must not be made twice: without a result, it counts as failed. */
static void give_up_ring(struct socket_batch *b, struct socket_call *calls, unsigned n,
                         unsigned taken)
{
    close_ring(b);
    b->has_ring = false;
    for (unsigned i = 0; i < n; i++) {
        if (calls[i].len > 0 && taken > 0)
            taken--;
        else if (calls[i].len > 0)
            make_alone(&calls[i]);
    }
}

static void make_together(struct socket_batch *b, struct socket_call *calls, unsigned n)
{
    unsigned awaited = 0, taken = 0;

    for (unsigned i = 0; i < n; i++) {
        const struct socket_call *c = &calls[i];

        if (c->len == 0)
            continue;

        struct io_uring_sqe *entry = io_uring_get_sqe(&b->ring);

        io_uring_prep_rw(c->sends ? IORING_OP_SEND : IORING_OP_RECV, entry, c->fd, c->bytes,
                         (unsigned)c->len, 0);
        entry->msg_flags = (unsigned)(c->flags | MSG_DONTWAIT | MSG_NOSIGNAL);
        entry->user_data = i;
        calls[i].result = -EIO;
        awaited++;
    }
    /* More than once if a signal ends the wait, or memory is short. */
    for (unsigned failures = 0; awaited > 0 && failures < FAILURES_MAX;) {
        int rc = io_uring_submit_and_wait(&b->ring, awaited);

        if (rc > 0)
            taken += (unsigned)rc;
        else
            failures++;
        awaited -= read_results(&b->ring, calls);
    }
    if (awaited > 0)
        give_up_ring(b, calls, n, taken);
}
#else
struct socket_batch {
    bool has_ring; /* never */
};

static void open_ring(struct socket_batch *b)
{
    (void)b;
}

static void close_ring(struct socket_batch *b)
{
    (void)b;
}

static void make_together(struct socket_batch *b, struct socket_call *calls, unsigned n)
{
    (void)b;
    (void)calls;
    (void)n;
}
#endif

struct socket_batch *socket_batch_new_plain(void)
{
    return mem_zalloc(sizeof(struct socket_batch));
}

struct socket_batch *socket_batch_new(void)
{
    struct socket_batch *b = socket_batch_new_plain();

    open_ring(b);
    return b;
}

void socket_batch_free(struct socket_batch *b)
{
    if (b != NULL)
        close_ring(b);
    mem_free(b);
}

void socket_batch_run(struct socket_batch *b, struct socket_call *calls, unsigned n)
{
    unsigned wanted = 0;

    CP_ASSERT(n <= SOCKET_BATCH_MAX);
    for (unsigned i = 0; i < n && wanted < 2; i++)
        wanted += calls[i].len > 0;
    if (b->has_ring && wanted > 1) {
        make_together(b, calls, n);
        return;
    }
    for (unsigned i = 0; i < n; i++) {
        if (calls[i].len > 0)
            make_alone(&calls[i]);
    }
}
