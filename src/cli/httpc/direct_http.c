#include "cli/httpc/direct_http.h"

#include "base/base64.h"
#include "base/err.h"
#include "base/num.h"
#include "cli/httpc/http_priv.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/epoll.h>
#include <unistd.h>

#define EVENTS_MAX 64
#define READ_BYTES ((size_t)16 << 10)
#define HEAD_MAX   ((size_t)64 << 10)
#define KEPT_BYTES ((size_t)64 << 10) /* of the buffers of a connection without an exchange */

bool direct_http_init(struct direct_http *d, const char *address, uint16_t port)
{
    struct sockaddr_in v4 = {.sin_family = AF_INET, .sin_port = htons(port)};
    struct sockaddr_in6 v6 = {.sin6_family = AF_INET6, .sin6_port = htons(port)};

    *d = (struct direct_http){.epoll = -1};
    if (inet_pton(AF_INET, address, &v4.sin_addr) == 1) {
        memcpy(&d->to, &v4, sizeof(v4));
        d->to_bytes = sizeof(v4);
    } else if (inet_pton(AF_INET6, address, &v6.sin6_addr) == 1) {
        memcpy(&d->to, &v6, sizeof(v6));
        d->to_bytes = sizeof(v6);
    } else {
        return false;
    }
    d->epoll = epoll_create1(EPOLL_CLOEXEC);
    CP_ASSERT(d->epoll >= 0);
    return true;
}

void direct_http_fini(struct direct_http *d)
{
    if (d->epoll >= 0)
        close(d->epoll);
}

static void close_connection(struct direct_connection *c)
{
    if (c->fd >= 0)
        close(c->fd);
    c->fd = -1;
}

void direct_connection_fini(struct direct_connection *c)
{
    close_connection(c);
    buf_fini(&c->out);
    buf_fini(&c->in);
}

static void end(struct direct_http *d, struct direct_connection *c, int rc)
{
    if (c->out.cap > KEPT_BYTES)
        buf_fini(&c->out);
    if (c->in.cap > KEPT_BYTES)
        buf_fini(&c->in);
    if (rc != 0 || c->closes)
        close_connection(c);
    c->rc = rc;
    c->call = NULL;
    c->next = d->ended;
    d->ended = c;
}

static void fail(struct direct_http *d, struct direct_connection *c, const char *what)
{
    buf_printf(&c->fail->text, "client: %s %s", c->call->endpoint, what);
    end(d, c, ERR_NET);
}

static void fail_errno(struct direct_http *d, struct direct_connection *c, const char *what)
{
    const char *reason = strerror(errno);

    buf_printf(&c->fail->text, "client: %s %s: %s", what, c->call->endpoint, reason);
    c->fail->connection = true;
    end(d, c, ERR_NET);
}

/* ---- the request ---- */

static void add_request(struct buf *out, const struct http_call *call)
{
    const char *host = strstr(call->url, "://") + 3;
    const char *path = host + strcspn(host, "/");

    buf_clear(out);
    buf_printf(out, "%s %s HTTP/1.1\r\nHost: %.*s\r\n", call->method, path, (int)(path - host),
               host);
    if (call->user != NULL) {
        struct buf pair = {0};

        buf_printf(&pair, "%s:%s", call->user, call->password);
        buf_lit(out, "Authorization: Basic ");
        base64_encode(out, buf_as_span(&pair));
        buf_lit(out, "\r\n");
        buf_fini(&pair);
    }
    if (call->body != NULL)
        buf_printf(out, "Content-Type: %s\r\nContent-Length: %zu\r\n", call->content_type,
                   call->body_bytes);
    buf_lit(out, "\r\n");
    if (call->body != NULL)
        buf_add(out, call->body, call->body_bytes);
}

static bool open_connection(struct direct_http *d, struct direct_connection *c)
{
    struct epoll_event e = {.events = EPOLLIN | EPOLLOUT, .data.ptr = c};
    int on = 1, keepalive_s = KEEPALIVE_S;

    c->fd = socket(d->to.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (c->fd < 0)
        return false;
    (void)setsockopt(c->fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
    (void)setsockopt(c->fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof(on));
    (void)setsockopt(c->fd, IPPROTO_TCP, TCP_KEEPIDLE, &keepalive_s, sizeof(keepalive_s));
    (void)setsockopt(c->fd, IPPROTO_TCP, TCP_KEEPINTVL, &keepalive_s, sizeof(keepalive_s));
    CP_ASSERT(epoll_ctl(d->epoll, EPOLL_CTL_ADD, c->fd, &e) == 0);
    c->wants_write = true;
    return connect(c->fd, (const struct sockaddr *)&d->to, d->to_bytes) == 0 ||
           errno == EINPROGRESS;
}

/* Sends what the socket takes. */
static void send_more(struct direct_http *d, struct direct_connection *c)
{
    ssize_t n = send(c->fd, c->out.ptr + c->sent, c->out.len - c->sent, MSG_NOSIGNAL);

    if (n < 0 && (errno == EPIPE || errno == ECONNRESET)) {
        c->out.len = c->sent; /* the server may have answered before it closed the connection */
        c->closes = true;
    } else if (n < 0 && errno != EAGAIN && errno != EINTR) {
        fail_errno(d, c, c->sent > 0 ? "write to" : "connect to");
        return;
    }
    c->sent += n > 0 ? (size_t)n : 0;
    if (c->wants_write != (c->sent < c->out.len)) {
        struct epoll_event e = {.events = EPOLLIN, .data.ptr = c};

        c->wants_write = !c->wants_write;
        e.events |= c->wants_write ? EPOLLOUT : 0;
        CP_ASSERT(epoll_ctl(d->epoll, EPOLL_CTL_MOD, c->fd, &e) == 0);
    }
}

void direct_http_begin(struct direct_http *d, struct direct_connection *c,
                       const struct http_call *call, struct http_reply *reply, struct fail *f)
{
    c->call = call;
    c->reply = reply;
    c->fail = f;
    c->sent = c->body_at = 0;
    c->body_bytes = SIZE_MAX;
    c->chunked = c->closes = false;
    buf_clear(&c->in);
    add_request(&c->out, call);
    if (c->fd < 0 && !open_connection(d, c))
        fail_errno(d, c, "connect to");
    else if (!c->wants_write) /* else it is still connecting */
        send_more(d, c);
}

/* ---- the response ---- */

enum progress { INCOMPLETE, COMPLETE, MALFORMED };

static bool take_status(struct direct_connection *c, struct span line)
{
    static const char version[] = "HTTP/1.";
    size_t at = sizeof(version) - 1;
    uint64_t status;

    if (line.len < at + 5 || memcmp(line.ptr, version, at) != 0 || line.ptr[at + 1] != ' ' ||
        !num_u64((struct span){line.ptr + at + 2, 3}, &status))
        return false;
    c->closes = c->closes || line.ptr[at] == '0';
    c->reply->status = (int)status;
    if (status == 204 || status == 304)
        c->body_bytes = 0;
    return status >= 100;
}

static bool take_head_field(struct direct_connection *c, struct span line)
{
    struct span value;
    uint64_t bytes;

    if (http_field(line, "Content-Length", &value)) {
        if (!num_u64(value, &bytes) || bytes >= SIZE_MAX / 2)
            return false;
        c->body_bytes = (size_t)bytes;
    } else if (http_field(line, "Transfer-Encoding", &value)) {
        c->chunked = true;
        return value.len == 7 && strncasecmp(value.ptr, "chunked", 7) == 0;
    } else if (http_field(line, "Connection", &value)) {
        c->closes = c->closes || (value.len == 5 && strncasecmp(value.ptr, "close", 5) == 0);
    }
    return true;
}

static enum progress read_head(struct direct_connection *c)
{
    const char *end = memmem(c->in.ptr, c->in.len, "\r\n\r\n", 4);
    struct span rest = {c->in.ptr, end != NULL ? (size_t)(end - c->in.ptr) + 2 : 0};

    if (end == NULL)
        return c->in.len > HEAD_MAX ? MALFORMED : INCOMPLETE;
    for (bool first = true; rest.len > 0; first = false) {
        const char *newline = memchr(rest.ptr, '\n', rest.len);
        size_t n = (size_t)(newline - rest.ptr) + 1;
        struct span line = {rest.ptr, n};

        if (!(first ? take_status(c, line) : take_head_field(c, line)))
            return MALFORMED;
        rest = span_from(rest, n);
    }
    c->body_at = (size_t)(end - c->in.ptr) + 4;
    return COMPLETE;
}

/* Appends the complete chunks to the body. */
static enum progress read_chunks(struct direct_connection *c)
{
    for (;;) {
        struct span rest = span_from(buf_as_span(&c->in), c->body_at);
        const char *newline = memchr(rest.ptr, '\n', rest.len);
        char *digits_end;

        if (newline == NULL)
            return rest.len > HEAD_MAX ? MALFORMED : INCOMPLETE;
        if (!isxdigit(
                (unsigned char)rest.ptr[0])) /* strtoull would skip blanks, even past the end */
            return MALFORMED;

        unsigned long long bytes = strtoull(rest.ptr, &digits_end, 16);
        size_t head = (size_t)(newline - rest.ptr) + 1;

        if ((*digits_end != '\r' && *digits_end != ';') || bytes >= SIZE_MAX / 2)
            return MALFORMED;
        if (rest.len < head + bytes + 2)
            return INCOMPLETE;
        buf_add(&c->reply->body, rest.ptr + head, bytes);
        c->body_at += head + bytes + 2;
        if (bytes == 0)
            return COMPLETE;
    }
}

static enum progress read_response(struct direct_connection *c)
{
    while (c->body_at == 0) {
        enum progress head = read_head(c);

        if (head != COMPLETE)
            return head;
        if (c->reply->status < 200) { /* such as 100 Continue: the final response follows */
            c->in.len -= c->body_at;
            memmove(c->in.ptr, c->in.ptr + c->body_at, c->in.len);
            c->body_at = 0;
        }
    }
    if (c->chunked)
        return read_chunks(c);
    if (c->in.len - c->body_at < c->body_bytes)
        return INCOMPLETE;
    buf_add(&c->reply->body, c->in.ptr + c->body_at, c->body_bytes);
    c->body_at += c->body_bytes;
    return COMPLETE;
}

static void receive(struct direct_http *d, struct direct_connection *c)
{
    buf_reserve(&c->in, READ_BYTES);

    ssize_t n = recv(c->fd, c->in.ptr + c->in.len, READ_BYTES, 0);

    if (n < 0 && (errno == EAGAIN || errno == EINTR))
        return;
    if (n < 0) {
        fail_errno(d, c, "read from");
        return;
    }
    if (n == 0 && c->body_at > 0 && !c->chunked && c->body_bytes == SIZE_MAX) {
        buf_add(&c->reply->body, c->in.ptr + c->body_at, c->in.len - c->body_at);
        c->closes = true;
        end(d, c, 0);
        return;
    }
    if (n == 0) {
        fail(d, c, "closed the connection without an answer");
        return;
    }
    c->in.len += (size_t)n;
    switch (read_response(c)) {
    case INCOMPLETE:
        break;
    case COMPLETE:
        /* Left-over bytes would be taken for part of the next request or response. */
        c->closes = c->closes || c->sent < c->out.len || c->body_at < c->in.len;
        end(d, c, 0);
        break;
    case MALFORMED:
        fail(d, c, "does not speak HTTP");
        break;
    }
}

struct direct_connection *direct_http_wait(struct direct_http *d, int timeout_ms)
{
    struct epoll_event events[EVENTS_MAX];

    while (d->ended == NULL) {
        int n = epoll_wait(d->epoll, events, EVENTS_MAX, timeout_ms);

        if (n == 0)
            return NULL;
        CP_ASSERT(n > 0 || errno == EINTR);
        for (int i = 0; i < n; i++) {
            struct direct_connection *c = events[i].data.ptr;

            if (c->call == NULL) { /* the server closed an idle connection */
                close_connection(c);
                continue;
            }
            if (c->sent < c->out.len)
                send_more(d, c);
            if (c->call != NULL && (events[i].events & ~(uint32_t)EPOLLOUT) != 0)
                receive(d, c);
        }
    }

    struct direct_connection *c = d->ended;

    d->ended = c->next;
    return c;
}
