/* httpd_priv: what the files of this folder share.
 *
 * One file owns a socket at a time, and closes it or hands it on:
 *
 *     accept ─► tls ──────► conn (libmicrohttpd) ─► linger ─► closed
 *        └─(plain)─► direct ─►┘                        ▲
 *                     │  ▲ └───────────────────────────┘
 *                     ▼  │
 *                 the service ────────────────────────────► closed
 *
 * libmicrohttpd closes its descriptor itself. Who takes a socket from it gets a new descriptor, and
 * owns the socket as soon as the other one is closed. */
#pragma once

#include "base/log.h"
#include "base/proto/limits.h"
#include "net/httpd/httpd.h"

#include <stdatomic.h>
#include <sys/epoll.h>

#define EVENTS_A_PASS      64
#define DIRECT_INPUT_BYTES 65536 /* a plain request is not larger */
#define CONN_KEEP_BYTES    1024  /* a buffer up to this size stays with an idle connection */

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
    bool tls, kept;
    bool watched; /* it is in the epoll set of worker 0 */
};

struct httpd {
    /* Fixed once the threads run. */
    struct httpd_conf conf;
    struct listener *listeners;
    struct httpd_worker **workers;
    int descriptors_max; /* a connection's is below */
    bool started;
    char accept_event[24], library_event[24], stuck_event[24];
    struct log_library library;

    /* Any thread. */
    atomic_uint phase;       /* enum phase */
    atomic_uint connections; /* accepted and not yet closed */
    atomic_uint_fast64_t refused, handshakes, handshakes_failed;

    /* Worker 0 only. */
    unsigned next_worker;    /* gets the next connection */
    uint64_t accept_next_ms; /* not 0: accepting pauses until then, for lack of descriptors */
    uint64_t shut_ms;        /* not 0: nobody can connect since then */
};

/* One libmicrohttpd daemon. */
struct httpd_daemon {
    struct httpd_event event;
    struct httpd_worker *worker;
    struct MHD_Daemon *mhd;
    struct list coming; /* connections that it has not begun with */
    unsigned n_conns;   /* those included */
    bool tls;
    bool again; /* it has something to do of which no descriptor will tell */
    bool due;   /* its descriptor is ready */
};

/* A client's socket that libmicrohttpd does not have yet. */
struct accepted {
    struct mail mail;
    int fd;
    bool tls;
    socklen_t len;
    struct sockaddr_storage from;
    /* tls.c */
    struct httpd_event event;
    struct httpd_worker *worker;
    struct list place;
    uint64_t since_s, came_ms; /* when it was put there */
};

/* Of the clock that now_s is of, but at this moment. */
static inline uint64_t worker_now_ms(const struct httpd_worker *w)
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

/* daemon.c */
int daemons_start(struct httpd_worker *w, struct err *e) CP_MUST_CHECK;
/* None of their connections may be suspended: libmicrohttpd would abort. */
void daemons_stop(struct httpd_worker *w);
/* Lets them serve what is ready. */
void daemons_run(struct httpd_worker *w);
/* Until one of them has something to do; -1: only after an event. */
int daemons_wait_ms(const struct httpd_worker *w);

/* library_refusal.c. FMT and ARGS: what libmicrohttpd logs about a connection of D. */
void library_refusal_find(struct httpd_daemon *d, const char *fmt, va_list args) CP_PRINTF(2, 0);
/* Once a second: whoever sends no more after this is not refused. */
void library_refusal_look(struct httpd_conn *c);

/* conn.c */

/* A new connection, in no list. */
struct httpd_conn *conn_new(struct httpd_worker *w, int fd);
/* Hands C to D. libmicrohttpd may begin with it at once, or not before it runs the next time. */
void conn_begin(struct httpd_daemon *d, struct httpd_conn *c, const struct sockaddr *from,
                socklen_t len);
/* D has run, and closed those that it has not begun with. */
void conns_forget_refused(struct httpd_daemon *d);
/* For MHD_OPTION_NOTIFY_CONNECTION. */
void conn_on_connection(void *daemon, struct MHD_Connection *mhd, void **context,
                        enum MHD_ConnectionNotificationCode what);
/* EVENTS of the socket of C, which is not watched yet, lead to on_hangup. False: out of memory. */
bool conn_watch(struct httpd_conn *c, uint32_t events);
/* Fine when it is not watched. */
void conn_unwatch(struct httpd_conn *c);
void conns_free(struct httpd_worker *w);
/* What libmicrohttpd has read of C: bytes, or with TLS records. */
uint64_t conn_input_read(const struct httpd_conn *c);
/* Has the present request a body in chunks? */
bool conn_is_chunked(const struct httpd_conn *c);
/* C is not used any more; its socket is closed, or somebody else's. */
void conn_release(struct httpd_conn *c);
/* A request and its response are over. */
void conn_request_done(struct httpd_conn *c);
/* Somebody who came at CAME_MS has just come. */
bool conn_is_new_since(const struct httpd_worker *w, uint64_t came_ms);
/* Closing now might take answers from the client that it has not read yet. */
bool conn_would_reset(const struct httpd_conn *c);

/* direct_connection.c: ordinary requests over plain HTTP, at half the cost. What lies in the socket
 * is looked at, and read only if it is a whole plain request (plain_head.h). Else the socket goes
 * to libmicrohttpd as it is, and stays there. */

/* On the worker's thread. */
void direct_init(struct httpd_worker *w);
/* When that has ended. Fine without direct_init. */
void direct_fini(struct httpd_worker *w);
/* Takes FD, which is in no epoll set. */
void direct_begin(struct httpd_worker *w, int fd, const struct sockaddr *from, socklen_t len);
/* Serves what is ready: one request of each. */
void direct_run(struct httpd_worker *w);
void direct_end_all(struct httpd_worker *w);
/* NULL: unknown. */
const struct sockaddr *direct_client_address(const struct httpd_conn *c);
/* Whom an event of the worker's epoll set concerns. */
struct httpd_event *direct_event_owner(const struct httpd_worker *w, epoll_data_t data);
/* C is looked at in the next direct_run. */
void direct_queue(struct httpd_conn *c);
/* Once a second: ends C if its client does not take the response, and hands over a request that
 * does not become whole. */
void direct_cut_slow(struct httpd_conn *c);

/* What becomes of a connection after a step. */
enum direct_next {
    GO_ON,
    WAIT,      /* for input, for room in the socket, or for httpd_resume */
    HAND_OVER, /* to libmicrohttpd */
    END
};

/* direct_response.c */

/* Puts the response into the worker's output, or sends it if it is large. */
void direct_respond(struct httpd_conn *c, const struct httpd_response *r, struct span body);
void direct_respond_pieces(struct httpd_conn *c, const struct httpd_response *r, uint64_t length,
                           MHD_ContentReaderCallback read, void *ctx);
/* C's part of the worker's output was sent, with RESULT as of a socket_call. */
void direct_output_sent(struct httpd_conn *c, ssize_t result);
/* Sends what is left of the response, a part of it in each pass. GO_ON: the socket has it all. */
enum direct_next direct_send_rest(struct httpd_conn *c);

/* How many bytes were read from a TCP socket so far; false for others. */
bool socket_bytes_read(int fd, uint64_t *out);

/* tls.c. A client that says nothing costs a descriptor and nothing else; one that speaks plain HTTP
 * is told so. Handshakes take the processor a thousand times as long as a request: they begin one
 * at a time, so that others are served in between. */

/* Takes S, and waits until its client's first message is whole. */
void tls_accept(struct httpd_worker *w, struct accepted *s);
/* Hands one whose message is whole to libmicrohttpd, which begins the handshake. */
void tls_begin_next(struct httpd_worker *w);
/* Ends what takes longer than LIMIT_HANDSHAKE_S. */
void tls_cut_slow(struct httpd_worker *w);
/* Ends all that are not done with their handshake. */
void tls_end(struct httpd_worker *w);
/* Is somebody among them who has just come? */
bool tls_has_new(const struct httpd_worker *w);
/* libmicrohttpd has made a session for C. */
void tls_handshake_begin(struct httpd_conn *c);
/* Suspends the handshakes of D that wait for their client; to be called after each run of D.
 * libmicrohttpd would ask again and again: only a recv of its own, which a handshake does not use,
 * tells it that a socket is empty. */
void tls_handshakes_suspend(struct httpd_daemon *d);
/* The client of C has sent something, or has gone. Fine when C is not in a handshake. */
void tls_handshake_resume(struct httpd_conn *c);
/* libmicrohttpd has freed the session of C and closes the connection. */
void tls_handshake_end(struct httpd_conn *c);

/* linger.c: sockets whose client has had its last answer. Closing one while the client still sends
 * would reset the connection, and the client would lose the answer. So the server ends its own
 * direction, and discards input until the client closes. */

/* Takes FD, which is in no epoll set. */
void linger_begin(struct httpd_worker *w, int fd);
/* Closes those that take longer than LIMIT_LINGER_S, and the oldest beyond LIMIT_LINGERING. Not to
 * be called while there are events to handle: one could be of a socket that is closed here. */
void linger_cut(struct httpd_worker *w);
void linger_end(struct httpd_worker *w);
