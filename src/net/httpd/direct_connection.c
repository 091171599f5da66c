/* direct_connection: see httpd_priv.h. The socket is edge-triggered: what epoll has said is kept in
 * input_came and input_ended. */
#include "base/mem.h"
#include "base/num.h"
#include "net/httpd/httpd_priv.h"
#include "net/httpd/plain_head.h"
#include "net/httpd/socket_batch.h"

#include <errno.h>
#include <sys/epoll.h>
#include <unistd.h>

#define TOGETHER     32   /* connections that are served together */
#define LOOK_BYTES   4096 /* looked at first: a look costs what it copies */
#define DISCARDS_MAX 16
#define READS_MAX    8      /* of a look through TLS: records may be tiny, or empty */
#define TURN_BYTES   524288 /* sent to one client before others have their turn */

/* What becomes of a connection after a step. */
enum direct_next {
    GO_ON,
    WAIT,      /* for input, for room in the socket, or for the service */
    HAND_OVER, /* to libmicrohttpd */
    END
};

static void wake(struct conn *c)
{
    if (list_empty(&c->direct.ready))
        list_add_tail(&c->loop->direct_ready, &c->direct.ready);
}

/* ---- requests ---- */

/* What lay in the socket. */
static struct span input_of(const struct socket_call *look)
{
    return span_make(look->bytes, (size_t)look->result);
}

/* Does what MSG_PEEK does without TLS. -EINTR: others have their turn first. */
static void look_through_tls(struct conn *c, struct socket_call *look)
{
    struct tls_visit *v = c->pub.tls;
    int rc = 1;

    for (unsigned i = 0; i < READS_MAX && rc > 0 && v->input.len < look->len; i++)
        rc = tls_socket_read(v, c->fd);
    if (rc == 0)
        conn_input_ended(c);
    look->bytes = v->input.ptr;
    if (v->state == TLS_FAILED)
        look->result = -EPROTO;
    else if (rc > 0 && v->input.len < look->len)
        look->result = -EINTR;
    else if (v->input.len == 0 && rc == -EAGAIN && c->pub.input_ended)
        look->result = 0; /* the last bytes and the end were one event */
    else if (v->input.len == 0)
        look->result = rc;
    else
        look->result = (ssize_t)num_min(v->input.len, look->len);
}

/* Does INPUT begin with a whole plain request? */
static enum direct_next look_at(struct conn *c, struct span input, struct plain_head *h)
{
    size_t head = plain_head_length(input);

    if (head > 0) {
        buf_clear(&c->head);
        buf_add(&c->head, input.ptr, head);
        if (!plain_head_parse(buf_as_span(&c->head), h) ||
            head + h->head.body_bytes > DIRECT_INPUT_BYTES)
            return HAND_OVER;
        if (head + h->head.body_bytes <= input.len)
            return GO_ON;
    }
    return WAIT;
}

static enum direct_next look_for_request(struct conn *c, struct socket_call *look,
                                         struct plain_head *h)
{
    enum direct_next next;

    for (;;) {
        if (c->pub.tls != NULL)
            look_through_tls(c, look);
        if (look->result == -EINTR) {
            wake(c);
            return WAIT;
        }
        if (look->result == -EAGAIN) {
            c->direct.input_came = c->direct.partial = false;
            return WAIT;
        }
        if (look->result <= 0)
            return END;
        next = look_at(c, input_of(look), h);
        if (next != WAIT || input_of(look).len < look->len)
            break;
        if (look->len == DIRECT_INPUT_BYTES)
            return HAND_OVER;
        look->bytes = c->loop->input;
        look->len = DIRECT_INPUT_BYTES;
        if (c->pub.tls == NULL)
            socket_batch_run(c->loop->sockets, look, 1);
    }
    if (next == GO_ON) {
        size_t seen = input_of(look).len;

        /* There may be more behind it. A part of the next request must not stay: it keeps the
         * kernel's buffer of all that came with it, and the socket may have no room for the rest.
         */
        c->direct.partial = c->head.len + h->head.body_bytes < seen || seen == look->len;
    }
    if (next != WAIT)
        return next;
    /* Many clients send head and body one after the other: it may come in two parts. */
    if (c->direct.partial || c->pub.input_ended)
        return HAND_OVER;
    c->direct.partial = c->watched || c->pub.tls != NULL; /* else epoll reports this part again */
    c->direct.input_came = false;
    return WAIT;
}

/* Takes the request out of the socket. False: the connection is broken. */
static bool consume(struct conn *c)
{
    while (c->direct.unread_bytes > 0) {
        ssize_t n = recv(c->pub.fd, c->loop->input, c->direct.unread_bytes, MSG_DONTWAIT);

        if (n <= 0)
            return false;
        c->direct.unread_bytes -= (size_t)n;
    }
    return true;
}

static enum direct_next take_request(struct conn *c, struct socket_call *look)
{
    struct plain_head h;
    enum direct_next next = look_for_request(c, look, &h);

    if (next == HAND_OVER && plain_head_has_false_end(input_of(look))) {
        c->pub.stage = HTTPD_HEAD;
        httpd_refuse(&c->pub, 400, "");
        return END;
    }
    if (next != GO_ON)
        return next;
    c->pub.since_s = c->loop->pub.now_s;
    c->closes = c->direct.last_request = h.is_last;
    c->direct.unread_bytes = c->head.len + h.head.body_bytes;
    c->direct.input_came = c->direct.partial || c->pub.input_ended;
    conn_take_head(c, &h.head);
    if (!c->aborted && !c->skips_body && h.head.body_bytes > 0)
        conn_take_body(c, span_make(input_of(look).ptr + c->head.len, h.head.body_bytes));
    if (!c->aborted)
        conn_take_end(c);
    if (c->pub.tls != NULL) {
        tls_socket_consume(c->pub.tls, c->direct.unread_bytes);
        c->direct.unread_bytes = 0;
    }
    return GO_ON;
}

/* Does for one request what can be done without waiting. LOOK: into the socket of C, if there may
 * be a request. GO_ON: there is a response to send. */
static enum direct_next serve(struct conn *c, struct socket_call *look)
{
    enum direct_next next = look != NULL && !c->aborted ? take_request(c, look) : GO_ON;

    if (c->aborted)
        return END;
    if (next != GO_ON)
        return next;
    if (!response_has_unsent(c))
        return WAIT;
    list_del(&c->direct.ready); /* the response has woken it */
    direct_response_fill(c);
    return GO_ON;
}

/* SENT: what the first send gave. GO_ON: the socket has all that the service has given. */
static enum direct_next send_rest(struct conn *c, ssize_t sent)
{
    for (uint64_t before = c->sent_bytes; sent >= 0; sent = direct_response_send(c)) {
        if (direct_response_sent(c, (size_t)sent) && c->next != HTTPD_MORE)
            return GO_ON;
        if (sent == 0 || c->sent_bytes - before > TURN_BYTES) {
            wake(c);
            return WAIT;
        }
        direct_response_fill(c);
    }
    return sent == -EAGAIN || sent == -ENOBUFS || sent == -EINTR ? WAIT : END;
}

/* Sends what is left of the response, and ends the request behind it. */
static enum direct_next finish(struct conn *c, ssize_t sent)
{
    enum direct_next next = send_rest(c, sent);

    if (next != GO_ON)
        return next;
    c->idle = c->next == HTTPD_WAIT;
    if (c->idle)
        return WAIT;
    if (c->next == HTTPD_ABORT || c->closes || !consume(c))
        return END;
    conn_request_done(c);
    if (c->direct.input_came)
        wake(c);
    return WAIT;
}

/* ---- connections ---- */

void direct_init(struct loop *w)
{
    w->sockets = socket_batch_new();
    w->looks = mem_alloc(TOGETHER * LOOK_BYTES);
    w->input = mem_alloc(DIRECT_INPUT_BYTES);
}

void direct_fini(struct loop *w)
{
    socket_batch_free(w->sockets);
    mem_free(w->looks);
    mem_free(w->input);
    while (w->n_spare_outputs > 0)
        buf_fini(&w->spare_outputs[--w->n_spare_outputs]);
}

static void on_event(struct httpd_event *e, uint32_t events)
{
    struct conn *c = CP_CONTAINER_OF(e, struct conn, event);

    c->direct.input_came = c->direct.input_came || (events & ~(uint32_t)EPOLLOUT) != 0;
    if ((events & (EPOLLRDHUP | EPOLLHUP | EPOLLERR)) != 0)
        conn_input_ended(c);
    wake(c);
}

/* Done as late as possible: a connection for one request may never need it. */
static bool watch(struct conn *c)
{
    return c->watched || conn_watch(c, EPOLLIN | EPOLLOUT | EPOLLRDHUP | EPOLLET);
}

static void respond(struct conn *c, const struct httpd_response *r, uint64_t length)
{
    direct_response_begin(c, r, length);
    wake(c);
}

static void tick(struct conn *c)
{
    (void)watch(c); /* a request that waits long must notice that its client leaves */
    if (c->pub.stage == HTTPD_IDLE && c->direct.partial) {
        c->direct.input_came = true; /* libmicrohttpd gets it, and makes room in the socket */
        wake(c);
    } else if (response_has_unsent(c)) {
        wake(c); /* if the kernel had no memory, no event tells that it has some again */
    }
}

void direct_begin(struct conn *c)
{
    static const struct conn_ops ops = {.respond = respond, .wake = wake, .tick = tick};

    if (!c->loop->server->conf.direct) {
        library_begin(c);
        return;
    }
    c->ops = &ops;
    c->event.ready = on_event;
    c->direct.input_came = true;
    list_init(&c->direct.ready);
    list_add_tail(&c->loop->pub.conns, &c->pub.place);
    wake(c);
}

/* The service has not seen the request, all of which is still in the socket or decrypted. */
static void hand_over(struct conn *c)
{
    conn_unwatch(c);
    buf_fini(&c->head);
    list_del(&c->direct.ready);
    list_del(&c->pub.place);
    library_begin(c);
}

/* Closing a socket with unread input would take the last answer from the client. */
static void discard_input(const struct conn *c)
{
    for (unsigned i = 0; i < DISCARDS_MAX; i++) {
        if (recv(c->pub.fd, c->loop->input, DIRECT_INPUT_BYTES, MSG_DONTWAIT) <= 0)
            return;
    }
}

/* A client that has announced its last request sends no more. If it does, a short response has
 * left before the reset. */
static bool must_linger(const struct conn *c)
{
    if (c->direct.last_request && !c->direct.partial && !c->lingers && c->sent_bytes <= LOOK_BYTES)
        return false;
    return conn_would_reset(c);
}

static void end(struct conn *c)
{
    struct loop *w = c->loop;

    (void)consume(c);
    if (c->pub.stage != HTTPD_IDLE)
        conn_request_done(c);
    if (w->pub.draining)
        discard_input(c);

    bool lingers = !w->pub.draining && must_linger(c);

    if (c->pub.tls != NULL && !c->aborted && !c->cut_short)
        tls_socket_bye(c->pub.tls, c->fd);
    tls_visit_end(c->pub.tls);
    if (lingers) {
        conn_unwatch(c);
        linger_begin(w, c->pub.fd);
    } else {
        if (c->closes)
            shutdown(c->pub.fd, SHUT_WR); /* sends what MSG_MORE has held back */
        socket_close(w, c->pub.fd);
    }
    buf_fini(&c->direct.output);
    list_del(&c->direct.ready);
    conn_free(c);
}

static void follow(struct conn *c, enum direct_next next)
{
    if (next == HAND_OVER)
        hand_over(c);
    else if (next == END || (c->pub.stage != HTTPD_WAITING && !watch(c)))
        end(c);
}

/* Sends the responses of CONNS, and takes the requests that they answer out of the sockets. */
static void transfer(struct loop *w, struct conn *const *conns, unsigned n)
{
    struct socket_call calls[2 * TOGETHER];
    unsigned n_calls = n;

    for (unsigned i = 0; i < n; i++) {
        const struct conn *c = conns[i];
        struct span ready = direct_response_ready(c);

        /* The last bytes of a connection share a packet with its end. */
        calls[i] = (struct socket_call){.fd = c->pub.fd,
                                        .sends = true,
                                        .flags = c->closes && c->next == HTTPD_END ? MSG_MORE : 0,
                                        .bytes = (void *)(uintptr_t)ready.ptr,
                                        .len = ready.len};
        if (c->direct.unread_bytes > 0)
            calls[n_calls++] = (struct socket_call){
                .fd = c->pub.fd, .bytes = w->input, .len = c->direct.unread_bytes};
    }
    socket_batch_run(w->sockets, calls, n_calls);
    for (unsigned i = 0, read = n; i < n; i++) {
        struct conn *c = conns[i];
        ssize_t taken = c->direct.unread_bytes > 0 ? calls[read++].result : 0;
        bool is_left = calls[i].len == 0 && (c->piece.span.len > 0 || c->direct.output.len > 0);
        ssize_t sent = is_left ? direct_response_send(c) : calls[i].result;

        if (taken > 0)
            c->direct.unread_bytes -= (size_t)taken;
        follow(c, c->aborted ? END : finish(c, sent));
    }
}

static bool may_have_request(const struct conn *c)
{
    return c->pub.stage == HTTPD_IDLE && c->direct.input_came;
}

/* Serves the first ones of QUEUE. */
static void serve_together(struct loop *w, struct list *queue)
{
    struct conn *conns[TOGETHER];
    struct socket_call looks[TOGETHER];
    unsigned n = 0, n_responding = 0;

    for (; n < TOGETHER && !list_empty(queue); n++) {
        struct conn *c = CP_CONTAINER_OF(queue->next, struct conn, direct.ready);

        list_del(&c->direct.ready);
        conns[n] = c;
        looks[n] =
            (struct socket_call){.fd = c->pub.fd,
                                 .flags = MSG_PEEK,
                                 .bytes = w->looks + n * LOOK_BYTES,
                                 .len = may_have_request(c) && c->pub.tls == NULL ? LOOK_BYTES : 0};
    }
    socket_batch_run(w->sockets, looks, n);
    for (unsigned i = 0; i < n; i++) {
        looks[i].len = LOOK_BYTES; /* also through TLS */

        enum direct_next next = serve(conns[i], may_have_request(conns[i]) ? &looks[i] : NULL);

        if (next == GO_ON)
            conns[n_responding++] = conns[i];
        else
            follow(conns[i], next);
    }
    if (n_responding > 0)
        transfer(w, conns, n_responding);
}

void direct_run(struct loop *w)
{
    struct list now;

    /* What is queued meanwhile is served in the next pass. */
    list_init(&now);
    list_add_tail(&w->direct_ready, &now);
    list_del(&w->direct_ready);
    while (!list_empty(&now))
        serve_together(w, &now);
}
