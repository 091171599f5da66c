/* httpd: the HTTP server that `http` (for clients) and `peer` (for members) are built on. It
 * accepts connections, does the TLS handshakes, ends what takes too long, and works round the
 * defects of libmicrohttpd. What is served is up to the callbacks of a struct httpd_service.
 *
 * Each worker is a thread with an epoll loop over libmicrohttpd daemons that have no threads.
 * (Their own loops can freeze when 128 sockets are ready at once.) A pass of the loop, in this
 * order:
 *
 *     wait ─► events of sockets ─► on_pass ─► on_mail ─► requests: on_head … on_done ─► on_served
 *
 * All functions and callbacks belong to the worker's thread, unless marked. */
#pragma once

#include "base/buf.h"
#include "base/clock.h"
#include "base/err.h"
#include "base/list.h"
#include "base/mailbox.h"
#include "base/span.h"
#include "net/tls/tls.h"

#include <microhttpd.h>
#include <netinet/in.h>
#include <pthread.h>
#include <sys/socket.h>

struct httpd;
struct httpd_daemon;
struct plain_head;
struct socket_batch;

/* What epoll reports for a socket. Embed it in the struct that owns the socket. READY may free that
 * struct, but no other one that has an event: the worker may hold events of it that are not handled
 * yet. */
struct httpd_event {
    void (*ready)(struct httpd_event *e, uint32_t events);
};

/* A service may begin a larger struct with it: httpd_service.worker_bytes. */
struct httpd_worker {
    /* Fixed. */
    struct httpd *server;
    void *ctx; /* of the service */
    unsigned number;
    /* Any thread posts here what on_mail gets, with a kind that is not 0. */
    struct mailbox mailbox;

    struct list conns; /* struct httpd_conn, by place */
    unsigned awaited;  /* counted by the service: mail that must come before the worker ends */
    bool draining;     /* httpd_drain or httpd_stop was called */
    uint64_t passes;   /* begun so far */
    uint64_t now_s;    /* monotonic, of this pass */

    /* httpd's own. */
    pthread_t thread;
    int epoll_fd;
    struct httpd_event mail_came;
    struct httpd_daemon *daemons; /* the first speaks plain HTTP, the others TLS */
    unsigned n_daemons, next_tls;
    unsigned n_sockets;          /* of clients */
    struct list spare_conns;     /* conn.c uses them again */
    struct list tls_accepted;    /* sockets whose first message is not whole */
    struct list tls_ready;       /* and those whose is */
    struct list handshakes;      /* connections, the oldest first */
    struct list lingering;       /* sockets, the oldest first */
    struct list direct_ready;    /* direct connections that have something to do */
    struct httpd_event **owners; /* of their sockets, by descriptor */
    size_t n_owners;
    struct sockaddr_storage client_address; /* the one that was asked for last */
    char *input;                            /* of the one that is looked at */
    struct buf headers;                     /* of the response that is made */
    /* Direct connections are served many at a time: their system calls, a few KiB of input from
     * each, and the responses. */
    struct socket_batch *sockets;
    char *looks;
    struct buf output;
    unsigned n_tls_accepted, n_handshakes, n_lingering;
    uint64_t searched_s; /* library_refusal.c */
    unsigned searched;   /* connections, in that second */
};

enum httpd_stage {
    HTTPD_IDLE, /* no request, or no more than a part of its first line */
    HTTPD_HEAD, /* the target has come */
    HTTPD_BODY, /* on_head was called */
    HTTPD_WHOLE /* on_end was called */
};

/* A connection and the request that is under way on it. A service begins a larger struct with it.
 */
struct httpd_conn {
    struct list place;
    struct httpd_worker *worker;
    struct MHD_Connection *mhd;
    struct tls_visit *tls; /* NULL: plain HTTP */
    int fd;
    enum httpd_stage stage;
    bool suspended;
    bool lingers;     /* the client may still be sending when the connection ends: see linger.c */
    uint64_t since_s; /* when the connection, the request or the idle time began; the service may
                         set it */

    /* The request. */
    struct buf target;   /* as sent */
    bool target_has_nul; /* and is cut there */
    uint64_t body_bytes; /* that have come */

    /* httpd's own. */
    struct httpd_daemon *daemon;
    struct httpd_event hangup;
    struct list handshake; /* in the worker's until it is done */
    uint64_t read_before;  /* for earlier requests: bytes, or with TLS records */
    uint64_t read_seen;    /* all that was read, at the last look of library_refusal.c */
    uintptr_t target_end;  /* in libmicrohttpd's buffer, only to be compared */
    bool watched;          /* for hangup */
    bool taken;            /* by httpd_take_socket */
    bool had_request;      /* one has ended */
    uint64_t came_ms;      /* when the client connected, or was done with its handshake */

    /* A direct connection: httpd_conf.direct. MHD is NULL. */
    bool direct;
    bool input_came;  /* since the socket was found empty */
    bool input_ended; /* the client sends no more */
    bool partial;     /* the socket is handed over unless it has a whole request */
    bool is_head;     /* the response has no body */
    bool responding;  /* a response is on its way */
    bool chunked;     /* with a body in chunks */
    bool ends;        /* the connection ends behind it */
    bool broken;
    union {
        struct sockaddr any;
        struct sockaddr_in v4;
        struct sockaddr_in6 v6;
    } from;
    struct list ready; /* in the worker's direct_ready */
    struct buf head;   /* of the request; the service may have spans of it */
    struct buf unsent; /* of the response, from SENT on */
    size_t sent;
    /* The request stays in the socket until it is answered: so many bytes. The response stands in
     * the worker's output. */
    size_t unread_bytes, output_at, output_bytes;
    uint64_t moved_s;               /* when the socket took some of it last */
    MHD_ContentReaderCallback read; /* gives the rest of the body; NULL: there is none */
    void *read_ctx;
    uint64_t read_bytes;
    const struct plain_head *plain; /* during on_head */
};

/* What is served. Optional callbacks may be NULL. */
struct httpd_service {
    /* Of the structs that begin with those above; both start zeroed. */
    size_t worker_bytes, conn_bytes;

    /* A request, in this order. They return MHD_YES to go on, MHD_NO to close the connection. */

    /* The head is whole. May refuse it with a response, which closes the connection. On a direct
     * connection MHD_NO hands the request over to libmicrohttpd, and on_head is called again. */
    enum MHD_Result (*on_head)(struct httpd_conn *c, const char *method, const char *version);
    /* A piece of the body. */
    enum MHD_Result (*on_body)(struct httpd_conn *c, struct span bytes);
    /* The request is whole: queue a response, or suspend. Called again after httpd_resume. */
    enum MHD_Result (*on_end)(struct httpd_conn *c);
    /* The response is sent, or the connection broke. Also without on_head, if that was refused. */
    void (*on_done)(struct httpd_conn *c);

    /* Optional: the connection ends. Frees what the service has put into C. */
    void (*on_close)(struct httpd_conn *c);
    /* Optional: the client sends no more. False: what has come is answered, as by httpd_end_input.
     */
    bool (*on_hangup)(struct httpd_conn *c);
    /* Optional: the head is too large for on_head. STATUS is 414 or 431. libmicrohttpd takes no
     * response any more: use httpd_send_past. */
    void (*on_overlong)(struct httpd_conn *c, int status);
    /* Once a second for each connection, to end what takes too long. */
    void (*on_second)(struct httpd_conn *c);

    /* Optional: a pass begins. */
    void (*on_pass)(struct httpd_worker *w);
    /* What was posted to the mailbox: a chain, oldest first. */
    void (*on_mail)(struct httpd_worker *w, struct mail *first);
    /* Optional: all requests that were ready have been handled once. */
    void (*on_served)(struct httpd_worker *w);

    /* There are too many connections: FD is closed afterwards. CTX is the service's. */
    void (*on_refused)(void *ctx, int fd, bool tls);
};

struct httpd_conf {
    const struct httpd_service *service;
    void *ctx;
    const char *name; /* "http": begins the names of threads and of events in the log */
    unsigned workers;
    const int *listen_fds;  /* nonblocking, listening; copied, stay the caller's to close */
    const bool *listen_tls; /* which of them speak TLS, copied; NULL: none */
    /* Which of them stay open behind this server: who waits there is left to the next one. Copied;
     * NULL: none */
    const bool *listen_kept;
    unsigned n_listen;
    bool answers_last;    /* who connects while the server stops gets an answer, not a reset */
    struct tls *tls;      /* for those; borrowed */
    unsigned tls_daemons; /* a worker. A resume walks all suspended connections of its daemon */
    unsigned connections_max;
    unsigned descriptors_kept; /* from connections: base/descriptors.h */
    unsigned idle_timeout_s;   /* 0: the service has its own */
    size_t buffer_bytes;       /* of each connection; a head must fit into it */
    size_t head_bytes;         /* for on_overlong */
    bool own_date;             /* the service adds the header Date */
    /* Ordinary requests over plain HTTP do not pass through libmicrohttpd: direct_connection.c. All
     * responses must be made with httpd_respond or httpd_respond_pieces. */
    bool direct;
    const struct clock *clock; /* NULL: the system's */
};

/* Strings, tls and service stay the caller's until httpd_free. */
int httpd_new(struct httpd **out, const struct httpd_conf *conf, struct err *e) CP_MUST_CHECK;
/* Good until httpd_free. */
struct httpd_worker *httpd_worker(struct httpd *h, unsigned i);
int httpd_start(struct httpd *h, struct err *e) CP_MUST_CHECK;
/* Any thread. Workers see `draining` in their next pass. Connections still come if the server
 * answers_last. */
void httpd_drain(struct httpd *h);
/* Accepts no more, waits until nothing is awaited, and ends the threads. The listening sockets are
 * to be closed next: nobody waits there any more. False: what is awaited does not come; then
 * neither H may be freed nor what the other threads still use. */
bool httpd_stop(struct httpd *h) CP_MUST_CHECK;
/* NULL is fine. */
void httpd_free(struct httpd *h);

struct httpd_stats {
    uint64_t connections, refused, handshakes, handshakes_failed;
};
/* Any thread. */
void httpd_stats(struct httpd *h, struct httpd_stats *out);

/* Only in on_end, on_body and in the callbacks of responses. libmicrohttpd calls on_end for every
 * waiting request in each pass unless it is suspended. Suspend before another thread hears of the
 * request. */
void httpd_suspend(struct httpd_conn *c);
/* Fine when it is not suspended. */
void httpd_resume(struct httpd_conn *c);
/* Reads no more. What has come is still answered, then the connection ends. */
void httpd_end_input(struct httpd_conn *c);
/* C has just come, and its first request is still under way, or on its way. */
bool httpd_is_new(const struct httpd_conn *c);
/* To be called before a long suspension: on_hangup comes even if the client has gone already. */
void httpd_watch_hangup(struct httpd_conn *c);
/* To be called when the callback of a response ends it. CLOSES: and with it the connection. */
void httpd_response_ends(struct httpd_conn *c, bool closes);
/* Only in on_head: the headers of the request. */
void httpd_each_header(const struct httpd_conn *c, MHD_KeyValueIteratorN f, void *ctx);

struct httpd_response {
    int status;
    struct buf *headers; /* "Name: value\r\n" each, from httpd_headers; is changed */
    bool http10;         /* for a client of 1.0 */
    bool chunked;        /* the body leaves in chunks */
    bool ends;           /* the connection ends behind it, and so does the body. While draining, it
                            ends behind each response */
};

/* An empty buffer for the headers of the next response. */
struct buf *httpd_headers(struct httpd_conn *c);
/* Sends R with BODY, and calls FREE_BODY (NULL: it is static) with OWNER when it is not needed any
 * more. Like httpd_respond_pieces, only in on_end and, to refuse a request, in on_head. */
enum MHD_Result httpd_respond(struct httpd_conn *c, const struct httpd_response *r,
                              struct span body, void (*free_body)(void *owner), void *owner);
/* READ gives the body, LENGTH bytes of it or, with MHD_SIZE_UNKNOWN, as many as there are. */
enum MHD_Result httpd_respond_pieces(struct httpd_conn *c, const struct httpd_response *r,
                                     uint64_t length, MHD_ContentReaderCallback read, size_t block,
                                     void *ctx);

/* Sends a whole response past libmicrohttpd, where that takes none, as much as the socket takes.
 * The connection is to be closed. */
void httpd_send_past(struct httpd_conn *c, struct span response);
/* The same with a response as Go's server writes it about a broken request. STATUS: "400 Bad
 * Request", which begins the body, too; TEXT follows there. */
void httpd_refuse_past(struct httpd_conn *c, const char *status, const char *text);

/* NULL: unknown. */
const struct sockaddr *httpd_client_address(const struct httpd_conn *c);

/* Takes the socket from C, a direct connection, which must then be ended in the callback that runs.
 * From now on E is ready when there is input, or room again, or when the client sends no more: once
 * each (EPOLLET). -1: not possible, and nothing has changed. */
int httpd_take_socket(struct httpd_conn *c, struct httpd_event *e);
/* 0 or -errno. E is ready for EVENTS of FD, which is no client's. After httpd_start. */
int httpd_watch_own(struct httpd_worker *w, int fd, struct httpd_event *e, uint32_t events);
/* 0 or -errno. Whoever has the socket is told once more of all that it is ready for. */
int httpd_report_again(struct httpd_worker *w, int fd);
void httpd_close_socket(struct httpd_worker *w, int fd);
/* Makes it a direct connection again. HAS_INPUT: some has come meanwhile. */
void httpd_return_socket(struct httpd_worker *w, int fd, bool has_input);
