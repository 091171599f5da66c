/* watch_socket: measured with 8000 idle streams, suspended and on their own sockets: 15.1 and 1.3
 * KiB resident each; a PUT on one connection takes 205 and 9 us (p50). */
#include "server/clients/watch_socket.h"

#include "api/watch/watch_lines.h"
#include "base/log.h"
#include "net/httpd/socket_batch.h"
#include "server/clients/request.h"

#include <errno.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/uio.h>

#define BATCH       16      /* lines a sendmsg */
#define FLUSH_BYTES 1048576 /* sent to one client before others have their turn */

/* The socket is ready for more, or the client has gone. */
static void on_ready(struct httpd_event *e, uint32_t events)
{
    struct client_watch *s = CP_CONTAINER_OF(e, struct client_watch, ready);

    s->has_input = s->has_input || (events & EPOLLIN) != 0;
    if ((events & (EPOLLRDHUP | EPOLLHUP | EPOLLERR)) != 0) {
        client_watch_drain(s); /* as v2: the end of the client's sending half ends its watch */
    } else if (s->blocked) {
        client_watches_judge(s->worker); /* events that have waited may be forbidden by now */
        watch_socket_flush(s);
    }
}

bool watch_socket_take(struct client_watch *s)
{
    struct request *k = s->request;

    if (s->sent > 0)
        return false;
    s->ready.ready = on_ready;
    s->fd = httpd_take_socket(&k->conn, &s->ready);
    if (s->fd < 0)
        return false;
    k->watch = NULL;
    s->request = NULL;
    atomic_fetch_add_explicit(&s->worker->server->watch_sockets, 1, memory_order_relaxed);
    if (s->stream.queue.n > 0)
        client_watch_note(s);
    return true;
}

/* The watch is over; gives the socket. */
static int leave(struct client_watch *s)
{
    int fd = s->fd;

    s->fd = -1;
    atomic_fetch_sub_explicit(&s->worker->server->watch_sockets, 1, memory_order_relaxed);
    client_watch_let_go(s);
    return fd;
}

static void cut(struct client_watch *s)
{
    struct worker *w = s->worker;

    httpd_close_socket(&w->loop, leave(s));
}

/* The body has ended: its socket becomes a connection as any other. */
static void give_back(struct client_watch *s)
{
    struct worker *w = s->worker;
    bool has_input = s->has_input;

    httpd_return_socket(&w->loop, leave(s), has_input);
}

/* What the I-th line of the queue is to the client; the event of a long poll is the end, too. */
static struct span chunk(const struct client_watch *s, unsigned i)
{
    const struct event *line = watch_queue_at(&s->stream.queue, i);

    return event_chunk(line, !s->stream.spec.stream && !watch_line_is_end(line));
}

/* As many chunks as go at once, the first one from s->sent on. Returns how many bytes, or -errno. */
static ssize_t send_some(const struct client_watch *s)
{
    struct span first = span_from(chunk(s, 0), s->sent);
    ssize_t n;

    if (s->stream.queue.n == 1) {
        n = send(s->fd, first.ptr, first.len, MSG_NOSIGNAL | MSG_DONTWAIT);
        return n < 0 ? -errno : n;
    }

    struct iovec v[BATCH];
    struct msghdr m = {.msg_iov = v, .msg_iovlen = 1};

    v[0] = (struct iovec){(char *)(uintptr_t)first.ptr, first.len};
    for (unsigned i = 1; i < s->stream.queue.n && i < BATCH; i++) {
        struct span next = chunk(s, i);

        v[m.msg_iovlen++] = (struct iovec){(char *)(uintptr_t)next.ptr, next.len};
    }
    n = sendmsg(s->fd, &m, MSG_NOSIGNAL | MSG_DONTWAIT);
    return n < 0 ? -errno : n;
}

/* Takes BYTES off the queue. True: the last line is among them. */
static bool take_sent(struct client_watch *s, size_t bytes)
{
    bool last = false;

    bytes += s->sent;
    while (s->stream.queue.n > 0 && bytes >= chunk(s, 0).len) {
        bytes -= chunk(s, 0).len;
        last = client_watch_sent(s) || last;
    }
    s->sent = bytes;
    return last;
}

static void set_blocked(struct client_watch *s, bool blocked)
{
    struct worker *w = s->worker;

    if (s->blocked == blocked)
        return;
    s->blocked = blocked;
    s->due = false;
    s->moved_s = w->loop.now_s;
    list_del(&s->place);
    list_add_tail(blocked ? &w->watches_blocked : &w->watches_idle, &s->place);
}

/* SENT: bytes of the first lines, or -errno. False: S waits for room, or is gone. */
static bool goes_on(struct client_watch *s, ssize_t sent)
{
    if (sent == -EINTR)
        return true;
    if (sent == -EAGAIN || sent == -ENOBUFS) {
        set_blocked(s, true);
        return false;
    }
    if (sent < 0) { /* the client has gone */
        cut(s);
        return false;
    }
    s->moved_s = s->worker->loop.now_s;
    if (!take_sent(s, (size_t)sent))
        return true;
    if (s->closes)
        cut(s);
    else
        give_back(s);
    return false;
}

static bool has_lines(struct client_watch *s)
{
    if (s->stream.queue.n > 0)
        return true;
    set_blocked(s, false); /* before S is put where it has its next turn */
    return client_watch_fill(s);
}

void watch_socket_flush(struct client_watch *s)
{
    ssize_t room = FLUSH_BYTES;

    while (has_lines(s)) {
        ssize_t sent = send_some(s);

        if (!goes_on(s, sent))
            return;
        room -= sent > 0 ? sent : 0;
        if (room <= 0) { /* it may have more to read even if the queue is empty */
            set_blocked(s, false);
            client_watch_note(s);
            return;
        }
    }
    if (s->stream.broken)
        cut(s);
}

void watch_sockets_flush(struct client_watch *const *watches, unsigned n)
{
    struct socket_call calls[SOCKET_BATCH_MAX];
    bool go_on[SOCKET_BATCH_MAX];

    if (n == 0)
        return;
    for (unsigned i = 0; i < n; i++) {
        const struct client_watch *s = watches[i];

        calls[i] = (struct socket_call){.fd = s->fd, .sends = true};
        if (s->stream.queue.n == 1 && !s->blocked) {
            struct span line = span_from(chunk(s, 0), s->sent);

            calls[i].bytes = (void *)(uintptr_t)line.ptr;
            calls[i].len = line.len;
        }
    }
    socket_batch_run(watches[0]->worker->loop.sockets, calls, n);
    /* All at first: whoever has more to send looks at the accounts, which may end others. */
    for (unsigned i = 0; i < n; i++)
        go_on[i] = calls[i].len == 0 || goes_on(watches[i], calls[i].result);
    for (unsigned i = 0; i < n; i++) {
        if (go_on[i])
            watch_socket_flush(watches[i]);
    }
}

void watch_socket_end(struct client_watch *s)
{
    while (s->stream.queue.n > 0) {
        ssize_t sent = send_some(s);

        if (sent == -EINTR)
            continue;
        if (sent < 0 || take_sent(s, (size_t)sent))
            break;
    }
    cut(s);
}

void watch_socket_cut_slow(struct client_watch *s)
{
    struct worker *w = s->worker;

    if (w->loop.now_s - s->moved_s <= w->server->conf.idle_timeout_s) {
        /* If the kernel had no memory, no event tells that it has some again. */
        (void)httpd_report_again(&w->loop, s->fd);
        return;
    }
    atomic_fetch_add_explicit(&w->server->overflows, 1, memory_order_relaxed);
    log_warn("watch.stuck", LOG_U("undelivered", s->stream.queue.n));
    cut(s);
}
