/* httpd_priv: what the files of this folder share.
 *
 * A connection is of one of two kinds, behind struct conn_ops. One file owns its socket at a time:
 *
 *     accept ─┬───────────────┬─► direct_connection ─┬─────────────────────────────┬─► linger
 *             └─► tls_accept ─┘                      ├─► mhd_connection ───────────┤
 *                                        with TLS:   └─► tunnel ⇄ mhd_connection ──┘
 *
 * Both kinds report to connection.c and response.c, which alone tell the service of requests. */
#pragma once

#include "base/log.h"
#include "base/proto/limits.h"
#include "net/httpd/httpd.h"

#include <netinet/in.h>
#include <pthread.h>
#include <stdatomic.h>
#include <sys/epoll.h>

#define EVENTS_A_PASS      64
#define DIRECT_INPUT_BYTES 65536 /* a plain request is not larger */
#define CONN_KEEP_BYTES    1024  /* a buffer up to this size stays with an idle connection */
#define SPARE_OUTPUTS      64
#define DEFER_ACCEPTS      256 /* in one second: see accept.c */

enum phase {
    PHASE_OPEN,
    PHASE_DRAIN,
    PHASE_STOP,
    PHASE_CLOSED /* and no connection comes any more */
};

struct listener {
    struct httpd_event event;
    struct httpd *server;
    int fd;
    bool plain, tls, kept;
    bool watched; /* it is in the epoll set of worker 0 */
};

struct httpd {
    /* Fixed once the threads run. */
    struct httpd_conf conf;
    struct listener *listeners;
    struct loop **workers;
    int descriptors_max;         /* a connection's is below */
    int refusal_descriptors_max; /* the same for a TLS client that is being refused */
    bool started;
    char accept_event[24], library_event[24], stuck_event[24];
    struct log_library library;

    /* Any thread. */
    atomic_uint phase;       /* enum phase */
    atomic_uint connections; /* accepted and not yet closed */
    atomic_uint refusing;    /* those of them that are accepted only to be refused */
    atomic_uint_fast64_t refused, handshakes, handshakes_failed;

    /* Worker 0 only. */
    unsigned next_worker;    /* gets the next connection */
    uint64_t accept_next_ms; /* not 0: accepting pauses until then, for lack of descriptors */
    uint64_t shut_ms;        /* not 0: nobody can connect since then */
    uint64_t accepted_s;     /* the second that n_accepted counts */
    unsigned n_accepted;
    bool defers;            /* the kernel holds a connection back until its first bytes come */
    uint64_t undeferred_ms; /* not 0: it did so until then */
};

/* A worker's libmicrohttpd. */
struct httpd_daemon {
    struct httpd_event event;
    struct loop *worker;
    struct MHD_Daemon *mhd;
    struct list coming; /* connections that it has not begun with */
    unsigned n_conns;   /* those included */
    bool again;         /* it has something to do of which no descriptor will tell */
};

/* A worker. */
struct loop {
    struct httpd *server;
    const struct httpd_service *service;
    pthread_t thread;
    int epoll_fd;
    struct httpd_event mail_came;
    unsigned passes;    /* begun so far */
    unsigned n_sockets; /* of clients */
    struct buf headers; /* of the response that is made */
    struct buf date;    /* the header's line */
    time_t date_s;
    struct buf status_line; /* of the last response, without the version */
    int status;
    struct list tls_accepted; /* sockets whose first message is not whole */
    struct list tls_ready;    /* and those whose is */
    struct list handshakes;   /* sockets, the oldest first */
    struct list lingering;    /* sockets, the oldest first */
    unsigned n_tls_accepted, n_handshakes, n_lingering;

    /* libmicrohttpd. */
    struct httpd_daemon daemon;
    struct list tunnels;
    struct list tunnels_ready; /* those that have something to do */
    uint64_t searched_s;       /* library_refusal.c */
    unsigned searched;         /* connections, in that second */

    /* Direct connections, which are served many at a time. */
    struct list direct_ready; /* those that have something to do */
    struct socket_batch *sockets;
    char *looks; /* a few KiB of input from each */
    char *input; /* all input of one */
    struct buf spare_outputs[SPARE_OUTPUTS];
    unsigned n_spare_outputs;

    struct httpd_worker pub; /* last: the service continues it */
};

union address {
    struct sockaddr any;
    struct sockaddr_in v4;
    struct sockaddr_in6 v6;
};

struct direct_conn {
    struct list ready;   /* in the worker's direct_ready */
    struct buf output;   /* leaves before the piece; has memory only while it has bytes */
    size_t unread_bytes; /* the request stays in the socket until it is answered */
    size_t sealed_bytes; /* TLS: of the response, encrypted but not yet sent */
    bool input_came;     /* since the socket was found empty */
    bool partial;        /* the socket is handed over unless it has a whole request */
    bool last_request;   /* as the client has said */
};

struct library_conn {
    struct MHD_Connection *mhd;
    struct MHD_Response *response; /* held until libmicrohttpd asks for it */
    uint64_t read_before;          /* for earlier requests, in bytes */
    uint64_t read_seen;            /* all that was read, at the last look of library_refusal.c */
    uintptr_t target_end;          /* in libmicrohttpd's buffer, only to be compared */
    unsigned status;               /* of the response */
    bool suspended;
    bool whole; /* the request is */
};

struct conn {
    const struct conn_ops *ops;
    struct loop *loop;
    struct httpd_event event;
    int fd;                /* carries the requests: pub.fd, or an end of the tunnel */
    struct tunnel *tunnel; /* owns pub.fd and pub.tls, if there is one */
    union {
        struct direct_conn direct;
        struct library_conn library;
    };
    uint64_t came_ms; /* when the client connected, or was done with its handshake */
    union address from;
    bool watched;     /* the socket is in the epoll set */
    bool had_request; /* one has ended */
    bool closes;      /* after this response */
    bool aborted;     /* it closes now */
    bool lingers;     /* the client may still be sending then: see linger.c */
    bool cut_short;   /* a response has ended before its end */

    /* The request. */
    bool http10, is_head, skips_body, paused;
    struct buf head; /* the text that the service has spans of */

    /* The response. A whole body is a stream of one piece. */
    struct httpd_bytes piece; /* what is left of it */
    uint64_t sent_bytes;
    enum httpd_next next;
    unsigned asked_pass; /* in which the stream last had room, or was woken */
    bool chunked, live;
    bool idle; /* all is sent, and the stream waits for the service */

    struct httpd_conn pub; /* last: the service continues it */
};

struct conn_ops {
    /* Begins to send the response. LENGTH may be HTTPD_LENGTH_UNKNOWN. */
    void (*respond)(struct conn *c, const struct httpd_response *r, uint64_t length);
    /* Looks at C in this pass or the next one. */
    void (*wake)(struct conn *c);
    /* Once a second. */
    void (*tick)(struct conn *c);
};

static inline struct conn *conn_of(struct httpd_conn *pub)
{
    return CP_CONTAINER_OF(pub, struct conn, pub);
}

/* A client's socket that is no connection yet. */
struct accepted {
    struct mail mail;
    int fd;
    bool plain, tls; /* what its client may speak */
    bool is_refused; /* it gets the crowded response after its handshake */
    union address from;
    /* tls_accept.c */
    struct httpd_event event;
    struct loop *worker;
    struct tls_visit *visit; /* not NULL: the handshake has begun */
    struct list place;
    uint64_t since_s, came_ms; /* when it was put there */
};

/* Of the clock that now_s is of, but at this moment. */
static inline uint64_t worker_now_ms(const struct loop *w)
{
    const struct clock *clock = w->server->conf.clock;

    return clock_mono_ns(clock != NULL ? clock : &clock_system) / NS_PER_MS;
}

/* accept.c: worker 0 only. */
int accept_begin(struct httpd *h, struct err *e) CP_MUST_CHECK;
/* The server is draining: accepts only where a connection would be lost otherwise. */
void accept_drain(struct httpd *h);
/* The listening sockets are about to be closed: takes what is left, without a gap in which somebody
 * could connect and be reset. False: to be called again in the next pass. */
bool accept_end(struct httpd *h);
/* Begins again after a pause; gives the milliseconds until then, -1: there is no pause. */
int accept_resume(struct httpd *h);
/* Any worker: a connection was one too many. */
void accept_count_refused(struct httpd *h);
/* Any worker: sends the crowded response if the client speaks PLAIN HTTP, or else an alert. The
 * caller closes FD next. */
void accept_tell_crowded(const struct httpd *h, int fd, bool plain);

/* mhd_daemon.c */
int daemon_start(struct loop *w, struct err *e) CP_MUST_CHECK;
/* None of its connections may be suspended: libmicrohttpd would abort. */
void daemon_stop(struct loop *w);
/* Lets it serve what is ready. */
void daemon_run(struct loop *w);
/* Until it has something to do; -1: only after an event. */
int daemon_wait_ms(const struct loop *w);

/* library_refusal.c. FMT and ARGS: what libmicrohttpd logs about a connection of D. */
void library_refusal_find(struct httpd_daemon *d, const char *fmt, va_list args) CP_PRINTF(2, 0);

/* connection.c */

/* A new connection of no kind yet, in no list. */
struct conn *conn_new(struct loop *w, int fd, const union address *from);
/* Leaves the socket and its TLS to the caller. */
void conn_free(struct conn *c);
/* EVENTS of the socket, which is not watched yet, lead to c->event. False: out of memory. */
bool conn_watch(struct conn *c, uint32_t events);
/* Fine when it is not watched. */
void conn_unwatch(struct conn *c);
/* The steps of a request. After each, C may be aborted. */
void conn_take_head(struct conn *c, struct httpd_head *head);
void conn_take_body(struct conn *c, struct span bytes);
void conn_take_end(struct conn *c);
void conn_request_done(struct conn *c);
/* The client sends no more. */
void conn_input_ended(struct conn *c);
/* Reads no more. What has come is still answered, then the connection ends. */
void conn_end_input(struct conn *c);
/* Once a second: ends what takes too long. */
void conn_tick(struct conn *c);
/* Somebody who came at CAME_MS has just come. */
bool conn_is_new_since(const struct loop *w, uint64_t came_ms);
/* C has just come, and its first request is still under way, or on its way. */
bool conn_is_new(const struct conn *c);
/* Closing now might take answers from the client that it has not read yet. */
bool conn_would_reset(const struct conn *c);

/* response.c */

void response_add_head(struct buf *out, const struct conn *c, const struct httpd_response *r,
                       uint64_t length);

/* Asks the service for c->piece and c->next. */
static inline void response_ask_piece(struct conn *c)
{
    c->asked_pass = c->loop->passes;
    c->next = c->loop->service->on_room(&c->pub, &c->piece);
}

static inline void response_release_piece(struct conn *c)
{
    if (c->piece.release != NULL)
        c->piece.release(c->piece.owner);
    c->piece = (struct httpd_bytes){0};
}

static inline bool response_has_unsent(const struct conn *c)
{
    return c->pub.stage == HTTPD_RESPONDING && !c->idle;
}

/* mhd_connection.c */

extern const struct conn_ops library_ops;
/* Hands C to libmicrohttpd, which begins with it at once, or when it runs the next time. */
void library_begin(struct conn *c);

/* direct_connection.c: ordinary requests, at half the cost. What lies in the socket, or has been
 * decrypted, is looked at, and taken only if it is a whole plain request (plain_head.h). Else the
 * connection goes to libmicrohttpd as it is, and stays there. */

/* On the worker's thread. */
void direct_init(struct loop *w);
/* When that has ended. Fine without direct_init. */
void direct_fini(struct loop *w);
/* Takes C, a new connection. libmicrohttpd gets it unless the server is direct. */
void direct_begin(struct conn *c);
/* Serves what is ready: one request of each. */
void direct_run(struct loop *w);

/* direct_response.c */

/* Puts the head into the output, and a small whole body. */
void direct_response_begin(struct conn *c, const struct httpd_response *r, uint64_t length);
/* Adds pieces to the output, as far as there is room. */
void direct_response_fill(struct conn *c);
/* What is to be sent, if it lies in one place and needs no TLS; else nothing. */
struct span direct_response_ready(const struct conn *c);
/* Sends the output, and any piece that was too large for it. Gives bytes, or -errno. */
ssize_t direct_response_send(struct conn *c);
/* Takes SENT bytes off both. Returns false if some are left. */
bool direct_response_sent(struct conn *c, size_t sent);

/* tls_accept.c. A client that says nothing costs a descriptor and nothing else; one that speaks
 * plain HTTP is told so. Handshakes take the processor a thousand times as long as a request: they
 * begin one at a time, so that others are served in between. */

/* Takes S, and waits until its client's first message is whole. */
void tls_accept(struct loop *w, struct accepted *s);
/* Is a first message whole, and is there room for its handshake? */
bool tls_can_begin(const struct loop *w);
/* If so, begins the handshake that has waited longest. */
void tls_begin_next(struct loop *w);
/* Ends what takes longer than LIMIT_HANDSHAKE_S. */
void tls_cut_slow(struct loop *w);
/* Ends all that are not done with their handshake. */
void tls_end(struct loop *w);
/* Is somebody among them who has just come? */
bool tls_has_new(const struct loop *w);

/* tls_socket.c: moves bytes between the socket FD and its visit V. Nothing waits. */

/* Reads once, and decrypts. Returns 1 if the socket may have more, -EAGAIN if it is empty now, 0 if
 * the client sends no more, or another -errno if the connection is broken. */
int tls_socket_read(struct tls_visit *v, int fd);
/* Sends the output. Returns 0 if all has left, -EAGAIN if the socket is full, or another -errno if
 * the connection is broken. */
int tls_socket_flush(struct tls_visit *v, int fd);
/* Removes N bytes from the front of the input. */
void tls_socket_consume(struct tls_visit *v, size_t n);
/* Says that nothing more will be sent, if the socket has room for that. */
void tls_socket_bye(struct tls_visit *v, int fd);

/* tunnel.c: libmicrohttpd reads only from sockets. So it gets one end of a socket pair for a
 * connection with TLS, and a tunnel copies between the other end and the client. */

/* Sets c->tunnel and c->fd, which the caller closes. Returns false if descriptors are short: the
 * socket is closed then, and its TLS ended. */
bool tunnel_begin(struct conn *c) CP_MUST_CHECK;
/* The connection of T is about to be freed. T ends when it has sent the rest. */
void tunnel_release(struct tunnel *t);
/* Bytes that have been written for libmicrohttpd. */
uint64_t tunnel_passed_bytes(const struct tunnel *t);
/* Serves those that are ready. */
void tunnels_run(struct loop *w);
/* Makes all ready: once a second for their time limit, and before the worker ends. */
void tunnels_wake(struct loop *w);
/* After all were released. */
void tunnels_end(struct loop *w);

/* linger.c: sockets whose client has had its last answer. Closing one while the client still sends
 * would reset the connection, and the client would lose the answer. So the server ends its own
 * direction, and discards input until the client closes. */

/* Takes FD, which is in no epoll set. */
void linger_begin(struct loop *w, int fd);
/* Closes those that take longer than LIMIT_LINGER_S, and the oldest beyond LIMIT_LINGERING. Not to
 * be called while there are events to handle: one could be of a socket that is closed here. */
void linger_cut(struct loop *w);
void linger_end(struct loop *w);
/* Has FD input that is not read, or output that is not acknowledged? */
bool socket_is_busy(int fd);
/* Closes the socket of a client at once. */
void socket_close(struct loop *w, int fd);
