/* direct_connection: see httpd_priv.h. The socket is edge-triggered: what epoll has said is kept in
 * input_came and input_ended. */
#include "base/mem.h"
#include "net/httpd/httpd_priv.h"
#include "net/httpd/plain_head.h"
#include "net/httpd/socket_batch.h"

#include <errno.h>
#include <sys/epoll.h>
#include <unistd.h>

#define TOGETHER     32   /* connections that are served together */
#define LOOK_BYTES   4096 /* looked at first: a look costs what it copies */
#define DISCARDS_MAX 16

static const struct httpd_service *service_of(const struct httpd_conn *c)
{
    return c->worker->server->conf.service;
}

/* ---- requests ---- */

/* What lay in the socket. */
static struct span input_of(const struct socket_call *look)
{
    return span_make(look->bytes, (size_t)look->result);
}

/* Does INPUT begin with a whole plain request? */
static enum direct_next look_at(struct httpd_conn *c, struct span input, struct plain_head *h)
{
    size_t head = plain_head_length(input);

    if (head > 0) {
        buf_clear(&c->head);
        buf_add(&c->head, input.ptr, head);
        if (!plain_head_parse(buf_as_span(&c->head), h) ||
            head + h->body_bytes > DIRECT_INPUT_BYTES)
            return HAND_OVER;
        if (head + h->body_bytes <= input.len)
            return GO_ON;
    }
    return WAIT;
}

static enum direct_next look_for_request(struct httpd_conn *c, struct socket_call *look,
                                         struct plain_head *h)
{
    enum direct_next next;

    for (;;) {
        if (look->result == -EAGAIN) {
            c->input_came = c->partial = false;
            return WAIT;
        }
        if (look->result <= 0)
            return END;
        next = look_at(c, input_of(look), h);
        if (next != WAIT || input_of(look).len < look->len)
            break;
        if (look->len == DIRECT_INPUT_BYTES)
            return HAND_OVER;
        look->bytes = c->worker->input;
        look->len = DIRECT_INPUT_BYTES;
        socket_batch_run(c->worker->sockets, look, 1);
    }
    if (next == GO_ON) {
        size_t seen = input_of(look).len;

        /* There may be more behind it. A part of the next request must not stay: it keeps the
         * kernel's buffer of all that came with it, and the socket may have no room for the rest.
         */
        c->partial = c->head.len + h->body_bytes < seen || seen == look->len;
    }
    if (next != WAIT)
        return next;
    /* Many clients send head and body one after the other: it may come in two parts. */
    if (c->partial || c->input_ended)
        return HAND_OVER;
    c->partial = true;
    c->input_came = false;
    return WAIT;
}

/* Returns false if the service leaves it to libmicrohttpd. */
static bool offer_head(struct httpd_conn *c, const struct plain_head *h)
{
    char method[PLAIN_METHOD_BYTES + 1] = {0};

    memcpy(method, h->method.ptr, h->method.len);
    c->is_head = span_eq(h->method, SPAN("HEAD"));
    buf_clear(&c->target);
    buf_span(&c->target, h->target);
    c->plain = h;

    bool taken = service_of(c)->on_head(c, method, MHD_HTTP_VERSION_1_1) == MHD_YES;

    c->plain = NULL;
    return taken;
}

/* Takes the request out of the socket. False: the connection is broken. */
static bool consume(struct httpd_conn *c)
{
    while (c->unread_bytes > 0) {
        ssize_t n = recv(c->fd, c->worker->input, c->unread_bytes, MSG_DONTWAIT);

        if (n <= 0)
            return false;
        c->unread_bytes -= (size_t)n;
    }
    return true;
}

static enum direct_next take_request(struct httpd_conn *c, struct socket_call *look)
{
    struct plain_head h;
    enum direct_next next = look_for_request(c, look, &h);

    if (next != GO_ON)
        return next;
    if (!offer_head(c, &h))
        return HAND_OVER;
    c->stage = HTTPD_BODY;
    c->body_bytes = h.body_bytes;
    c->unread_bytes = c->head.len + h.body_bytes;
    c->input_came = c->partial || c->input_ended;
    if (h.body_bytes > 0 && service_of(c)->on_body(c, span_make(input_of(look).ptr + c->head.len,
                                                                h.body_bytes)) != MHD_YES)
        return END;
    c->stage = HTTPD_WHOLE;
    return GO_ON;
}

static enum direct_next answer(struct httpd_conn *c)
{
    if (service_of(c)->on_end(c) != MHD_YES)
        return END;
    return c->responding ? GO_ON : WAIT;
}

/* Does for one request what can be done without waiting. LOOK: into the socket of C, if there may
 * be a request. */
static enum direct_next serve(struct httpd_conn *c, struct socket_call *look)
{
    enum direct_next next = GO_ON;

    if (c->broken)
        return END;
    if (c->stage == HTTPD_IDLE)
        next = look->len > 0 ? take_request(c, look) : WAIT;
    else if (c->input_ended && service_of(c)->on_hangup != NULL)
        (void)service_of(c)->on_hangup(c);
    if (c->suspended)
        return WAIT;
    return next == GO_ON && !c->responding ? answer(c) : next;
}

/* Sends what is left of the response, and ends the request behind it. */
static enum direct_next finish(struct httpd_conn *c)
{
    enum direct_next next = direct_send_rest(c);

    if (next != GO_ON)
        return next;
    if (!consume(c))
        return END;
    c->responding = false;
    conn_request_done(c);
    if (c->input_came)
        direct_queue(c);
    return c->ends ? END : WAIT;
}

/* ---- connections ---- */

void direct_init(struct httpd_worker *w)
{
    w->sockets = socket_batch_new();
    w->looks = mem_alloc(TOGETHER * LOOK_BYTES);
    w->input = mem_alloc(DIRECT_INPUT_BYTES);
}

void direct_fini(struct httpd_worker *w)
{
    socket_batch_free(w->sockets);
    mem_free(w->looks);
    mem_free(w->input);
    mem_free(w->owners);
    buf_fini(&w->output);
}

void direct_queue(struct httpd_conn *c)
{
    if (list_empty(&c->ready))
        list_add_tail(&c->worker->direct_ready, &c->ready);
}

static void on_event(struct httpd_event *e, uint32_t events)
{
    struct httpd_conn *c = CP_CONTAINER_OF(e, struct httpd_conn, hangup);

    c->input_came = c->input_came || (events & ~(uint32_t)EPOLLOUT) != 0;
    c->input_ended = c->input_ended || (events & (EPOLLRDHUP | EPOLLHUP | EPOLLERR)) != 0;
    direct_queue(c);
}

/* The epoll set has the number of the socket, not its owner: so the owner can change without a
 * system call. An odd value is such a number, any other the address of an event. */
static epoll_data_t data_of(int fd)
{
    return (epoll_data_t){.u64 = (uint64_t)fd << 1 | 1};
}

struct httpd_event *direct_event_owner(const struct httpd_worker *w, epoll_data_t data)
{
    return (data.u64 & 1) != 0 ? w->owners[data.u64 >> 1] : data.ptr;
}

static void set_owner(struct httpd_worker *w, int fd, struct httpd_event *e)
{
    if ((size_t)fd >= w->n_owners) {
        w->n_owners = 2 * (size_t)fd + 1;
        w->owners = mem_realloc(w->owners, w->n_owners * sizeof(struct httpd_event *));
    }
    w->owners[fd] = e;
}

static int watch_socket(struct httpd_worker *w, int fd, int op)
{
    struct epoll_event ev = {.events = EPOLLIN | EPOLLOUT | EPOLLRDHUP | EPOLLET,
                             .data = data_of(fd)};

    return epoll_ctl(w->epoll_fd, op, fd, &ev) < 0 ? -errno : 0;
}

static struct httpd_conn *begin(struct httpd_worker *w, int fd)
{
    struct httpd_conn *c = conn_new(w, fd);

    c->direct = true;
    c->hangup.ready = on_event;
    list_add_tail(&w->conns, &c->place);
    set_owner(w, fd, &c->hangup);
    c->watched = true;
    return c;
}

void direct_begin(struct httpd_worker *w, int fd, const struct sockaddr *from, socklen_t len)
{
    struct httpd_conn *c = begin(w, fd);

    memcpy(&c->from, from, len < sizeof(c->from) ? len : sizeof(c->from));
    c->watched = watch_socket(w, fd, EPOLL_CTL_ADD) == 0;
    if (!c->watched) { /* out of memory */
        c->broken = true;
        direct_queue(c);
    }
}

/* Few requests need it, so a socket that comes back from the service is not asked before. */
const struct sockaddr *direct_client_address(const struct httpd_conn *c)
{
    struct sockaddr *from = (struct sockaddr *)&c->worker->client_address;
    socklen_t len = sizeof(c->worker->client_address);

    if (c->from.any.sa_family != AF_UNSPEC)
        return &c->from.any;
    return getpeername(c->fd, from, &len) == 0 ? from : NULL;
}

static socklen_t address_bytes(const struct sockaddr *from)
{
    switch (from->sa_family) {
    case AF_INET:
        return sizeof(struct sockaddr_in);
    case AF_INET6:
        return sizeof(struct sockaddr_in6);
    default:
        return sizeof(sa_family_t);
    }
}

/* The service has not taken the request, all of which is still in the socket. */
static void hand_over(struct httpd_conn *c)
{
    const struct sockaddr *from = direct_client_address(c);

    if (from == NULL) /* the client has gone */
        from = &c->from.any;
    conn_unwatch(c);
    buf_fini(&c->head);
    buf_fini(&c->target);
    buf_fini(&c->unsent);
    c->direct = false;
    c->read_before = conn_input_read(c);
    list_del(&c->place);
    conn_begin(&c->worker->daemons[0], c, from, address_bytes(from));
}

/* Closing a socket with unread input would take the last answer from the client. */
static void discard_input(const struct httpd_conn *c)
{
    for (unsigned i = 0; i < DISCARDS_MAX; i++) {
        if (recv(c->fd, c->worker->input, DIRECT_INPUT_BYTES, MSG_DONTWAIT) <= 0)
            return;
    }
}

static void end(struct httpd_conn *c)
{
    struct httpd_worker *w = c->worker;
    int fd = c->fd;

    if (!c->taken)
        (void)consume(c);

    bool taken = c->taken, lingers = !taken && !w->draining && conn_would_reset(c);

    c->suspended = false;
    if (c->stage != HTTPD_IDLE)
        conn_request_done(c);
    if (service_of(c)->on_close != NULL)
        service_of(c)->on_close(c);
    if (lingers)
        conn_unwatch(c);
    else if (!taken && w->draining)
        discard_input(c);
    c->watched = false; /* a closed socket leaves the set by itself */
    buf_fini(&c->head);
    buf_fini(&c->unsent);
    list_del(&c->ready);
    conn_release(c);
    if (lingers)
        linger_begin(w, fd);
    else if (!taken)
        httpd_close_socket(w, fd);
}

/* Sends the responses of CONNS, and takes the requests that they answer out of the sockets. */
static void transfer(struct httpd_worker *w, struct httpd_conn *const *conns, unsigned n)
{
    struct socket_call calls[2 * TOGETHER];

    for (unsigned i = 0; i < n; i++) {
        const struct httpd_conn *c = conns[i];

        calls[2 * i] = (struct socket_call){.fd = c->fd,
                                            .sends = true,
                                            .bytes = w->output.ptr + c->output_at,
                                            .len = c->output_bytes};
        calls[2 * i + 1] = (struct socket_call){
            .fd = c->fd, .bytes = w->input, .len = c->responding ? c->unread_bytes : 0};
    }
    socket_batch_run(w->sockets, calls, 2 * n);
    for (unsigned i = 0; i < n; i++) {
        if (calls[2 * i].len > 0)
            direct_output_sent(conns[i], calls[2 * i].result);
        if (calls[2 * i + 1].result > 0)
            conns[i]->unread_bytes -= (size_t)calls[2 * i + 1].result;
    }
}

/* Serves the first ones of QUEUE. */
static void serve_together(struct httpd_worker *w, struct list *queue)
{
    struct httpd_conn *conns[TOGETHER];
    struct socket_call looks[TOGETHER];
    enum direct_next next[TOGETHER];
    unsigned n = 0;

    for (; n < TOGETHER && !list_empty(queue); n++) {
        struct httpd_conn *c = CP_CONTAINER_OF(queue->next, struct httpd_conn, ready);
        bool may_ask = c->stage == HTTPD_IDLE && c->input_came && !c->broken;

        list_del(&c->ready);
        conns[n] = c;
        looks[n] = (struct socket_call){.fd = c->fd,
                                        .flags = MSG_PEEK,
                                        .bytes = w->looks + n * LOOK_BYTES,
                                        .len = may_ask ? LOOK_BYTES : 0};
    }
    socket_batch_run(w->sockets, looks, n);
    buf_clear(&w->output);
    for (unsigned i = 0; i < n; i++)
        next[i] = serve(conns[i], &looks[i]);
    transfer(w, conns, n);
    for (unsigned i = 0; i < n; i++) {
        if (next[i] == GO_ON)
            next[i] = finish(conns[i]);
        if (next[i] == HAND_OVER)
            hand_over(conns[i]);
        else if (next[i] == END)
            end(conns[i]);
    }
}

void direct_run(struct httpd_worker *w)
{
    struct list now;

    /* What is queued meanwhile is served in the next pass. */
    list_init(&now);
    list_add_tail(&w->direct_ready, &now);
    list_del(&w->direct_ready);
    while (!list_empty(&now))
        serve_together(w, &now);
}

void direct_cut_slow(struct httpd_conn *c)
{
    const struct httpd_worker *w = c->worker;

    if (c->unsent.len > 0 && w->now_s - c->moved_s > w->server->conf.idle_timeout_s)
        shutdown(c->fd, SHUT_RDWR);
    if (c->direct && c->stage == HTTPD_IDLE && c->partial) {
        c->input_came = true; /* libmicrohttpd gets it, and makes room in the socket */
        direct_queue(c);
    }
}

void direct_end_all(struct httpd_worker *w)
{
    LIST_FOREACH_SAFE (at, tmp, &w->conns) {
        struct httpd_conn *c = CP_CONTAINER_OF(at, struct httpd_conn, place);

        if (c->direct)
            end(c);
    }
}

/* ---- sockets that the service takes ---- */

int httpd_take_socket(struct httpd_conn *c, struct httpd_event *e)
{
    struct httpd_worker *w = c->worker;

    if (!c->direct || w->draining || !consume(c))
        return -1;
    /* What C was told of, but has not looked at, E has to hear, too. */
    if ((c->input_came || c->input_ended) && httpd_report_again(w, c->fd) < 0)
        return -1;
    set_owner(w, c->fd, e);
    c->taken = true;
    return c->fd;
}

int httpd_report_again(struct httpd_worker *w, int fd)
{
    return watch_socket(w, fd, EPOLL_CTL_MOD);
}

void httpd_return_socket(struct httpd_worker *w, int fd, bool has_input)
{
    if (w->draining || (has_input && httpd_report_again(w, fd) < 0))
        httpd_close_socket(w, fd);
    else
        (void)begin(w, fd);
}
