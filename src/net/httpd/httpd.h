/* httpd: the HTTP server under the services for clients, for members and of the proxy. It accepts
 * connections, does TLS handshakes, refuses malformed requests, writes responses and closes slow
 * connections. libmicrohttpd parses every request. A struct httpd_service says what is served.
 *
 * Each worker is a thread with an epoll loop. One pass of the loop:
 *
 *     wait ─► events of sockets ─► on_pass ─► on_mail ─► requests ─► on_served
 *
 * One request:
 *
 *     on_head ─► on_body … ─► on_end ─► now or later: httpd_respond ─────────────► on_done
 *                                                  or httpd_stream ─► on_room … ─┘
 *
 * All functions and callbacks belong to the worker's thread, unless marked. No function for a
 * connection calls back into the service, except to release bytes. */
#pragma once

#include "base/buf.h"
#include "base/clock.h"
#include "base/err.h"
#include "base/list.h"
#include "base/mailbox.h"
#include "base/memory/memory_budget.h"
#include "base/span.h"
#include "net/tls/tls.h"

#include <sys/socket.h>

struct httpd;

/* A service may begin a larger struct with it: httpd_service.worker_bytes. */
struct httpd_worker {
    void *ctx; /* of the service */
    unsigned number;
    /* Any thread posts here what on_mail gets, with a kind that is not 0. */
    struct mailbox mailbox;

    struct list conns; /* struct httpd_conn, by place */
    unsigned awaited;  /* counted by the service: mail that must come before the worker ends */
    unsigned look_ms;  /* set by the service: the next pass comes so soon, at the latest; 0: any time */
    bool draining;     /* httpd_drain or httpd_stop was called */
    uint64_t now_s;    /* monotonic, of this pass */
};

enum httpd_stage {
    HTTPD_IDLE,      /* no request, or no more than a part of its first line */
    HTTPD_HEAD,      /* the target has come */
    HTTPD_BODY,      /* on_head was called */
    HTTPD_WAITING,   /* on_end was called */
    HTTPD_RESPONDING /* a response is on its way */
};

/* A connection. A service begins a larger struct with it, and only reads these fields. */
struct httpd_conn {
    struct list place;
    struct httpd_worker *worker;
    struct tls_visit *tls; /* NULL: plain HTTP */
    int fd;                /* only to ask for addresses */
    enum httpd_stage stage;
    uint64_t since_s;    /* when the idle time, the request or the response began */
    uint64_t moved_s;    /* when bytes of a body last came or left; a pause counts as moving */
    uint64_t body_bytes; /* of the request, so far */
    size_t room_bytes;   /* for the head of the response; at least LIMIT_HEAD_ROOM */
    int refusal;         /* status, if httpd_refuse was called */
    bool input_ended;    /* the client sends no more; it may still read */
    bool timed_out;      /* closed because the client did not take its response */
};

/* ---- requests ---- */

struct httpd_header {
    struct span name, value; /* a token; text without blanks at its ends */
};

/* The head of a request: no control bytes, and no doubt where the body ends. The struct and its
 * array are valid during on_head; the text until the response is given, or the connection is lost.
 * The target also lasts through on_done, unless a live stream begins. */
struct httpd_head {
    struct span method, target;
    bool http10;
    uint64_t body_bytes; /* as announced; 0 if the body comes in chunks */
    size_t bytes;        /* as httpd_conf.head_bytes counts */
    size_t n_headers;
    struct httpd_header *headers;
};

/* The value of the first header with that name, in any case; ptr NULL: there is none. */
struct span httpd_find_header(const struct httpd_head *head, const char *name);
/* TARGET without its query. */
struct span httpd_path(struct span target);
const struct sockaddr *httpd_client_address(struct httpd_conn *conn);
/* As conn->input_ended, but it asks the socket, so it also sees an end that has just come. */
bool httpd_input_has_ended(struct httpd_conn *conn);
/* From on_end on. Until the response begins, the end of TLS then also ends the input, because a
 * client may keep its socket open until the server has ended TLS too. If the client sends another
 * request instead, the connection closes after this response. */
void httpd_expect_bye(struct httpd_conn *conn);

/* In on_head: on_end comes next, and the connection closes after the response. */
void httpd_skip_body(struct httpd_conn *conn);
/* In on_body: no further piece comes until httpd_continue_body, which is harmless at any time. */
void httpd_pause_body(struct httpd_conn *conn);
/* The same, but the present piece is not taken: it comes again. */
void httpd_defer_body(struct httpd_conn *conn);
void httpd_continue_body(struct httpd_conn *conn);

/* ---- responses ---- */

/* Bytes that httpd borrows until it calls RELEASE (NULL: they are static) with OWNER. */
struct httpd_bytes {
    struct span span;
    void (*release)(void *owner);
    void *owner;
};

/* Takes the memory of B, which is empty afterwards. */
struct httpd_bytes httpd_bytes_of(struct buf *b);

/* httpd adds Date, Connection and the framing. It knows the rules for HEAD, HTTP/1.0, 204, 304. */
struct httpd_response {
    int status;
    struct buf *headers; /* from httpd_headers; "Name: value\r\n" each */
    bool has_date;       /* among the headers */
    bool chunked;        /* a whole body leaves in chunks, if the client knows them */
    bool breaks_off;     /* a whole body lacks its end, and the connection closes; not for HEAD */
    bool live;           /* a stream that may last: its client need not reach LIMIT_RATE */
};

/* What follows a piece of a streamed body. */
enum httpd_next {
    HTTPD_MORE, /* on_room, as soon as there is room */
    HTTPD_JOIN, /* the same, and the next piece shares a chunk and a write with this one */
    HTTPD_WAIT, /* nothing until httpd_stream_wake */
    HTTPD_END,  /* the end of the body */
    HTTPD_ABORT /* the connection closes, and the client sees that the body is incomplete */
};

#define HTTPD_LENGTH_UNKNOWN UINT64_MAX

/* An empty buffer for the headers of a response that is given before the callback returns. */
struct buf *httpd_headers(struct httpd_conn *conn);
/* Answers the request, in on_end or at any time after it. In on_head or on_body it refuses the
 * rest: the response must be short, on_done comes next, and the connection closes. */
void httpd_respond(struct httpd_conn *conn, const struct httpd_response *r,
                   struct httpd_bytes body);
/* Answers with a body that on_room gives piece by piece, in on_end or later. The head leaves at
 * once. If the response can have no body, on_room is never called. */
void httpd_stream(struct httpd_conn *conn, const struct httpd_response *r, uint64_t length);
/* There is more after HTTPD_WAIT. Harmless at any other time outside on_room. */
void httpd_stream_wake(struct httpd_conn *conn);
/* The bytes of the response that the client has received, as far as the kernel knows. */
uint64_t httpd_received_bytes(struct httpd_conn *conn);
/* Is the stream held up by its client? */
bool httpd_stream_is_stalled(struct httpd_conn *conn);
/* In on_head or on_body: refuses a malformed request as Go's server does, and closes. The body is
 * the status line's text and then REASON, such as "" or ": too many Host headers". */
void httpd_refuse(struct httpd_conn *conn, int status, const char *reason);
/* Before a response: the connection closes after it. */
void httpd_close_after_response(struct httpd_conn *conn);
/* Closes the connection, at any time. Of a request under way only on_done comes, soon. A response
 * that is given meanwhile is dropped. */
void httpd_close(struct httpd_conn *conn);

/* ---- the server ---- */

struct httpd_service {
    /* Of the structs that begin with those above; both start zeroed. */
    size_t worker_bytes, conn_bytes;

    void (*on_head)(struct httpd_conn *conn, const struct httpd_head *head);
    void (*on_body)(struct httpd_conn *conn, struct span bytes);
    /* The request is whole. It waits, even if the client leaves, until it is answered or closed. */
    void (*on_end)(struct httpd_conn *conn);
    /* The response is sent, or the connection is lost, in any stage. Also after a refused head. */
    void (*on_done)(struct httpd_conn *conn);
    /* What was posted to the mailbox: a chain, oldest first. */
    void (*on_mail)(struct httpd_worker *w, struct mail *first);

    /* All others may be NULL. */

    /* A stream has room. May set PIECE, which becomes one chunk if it fits into the connection's
     * buffer. The last piece was released. */
    enum httpd_next (*on_room)(struct httpd_conn *conn, struct httpd_bytes *piece);
    /* The client sends no more, and has probably left. Once, between on_end and on_done. */
    void (*on_hangup)(struct httpd_conn *conn);
    /* Once a second for each connection. */
    void (*on_second)(struct httpd_conn *conn);
    /* A pass begins. */
    void (*on_pass)(struct httpd_worker *w);
    /* All requests that were ready have been handled once. */
    void (*on_served)(struct httpd_worker *w);
    /* Is there no room for another connection, although connections_max is not reached? */
    bool (*is_full)(void *ctx, unsigned connections);
    /* A connection was one too many. */
    void (*on_refused)(void *ctx);
};

struct httpd_conf {
    const struct httpd_service *service;
    void *ctx;
    const char *name; /* "http": begins the names of threads and of events in the log */
    unsigned workers;
    const int *listen_fds; /* nonblocking, listening; copied, stay the caller's to close */
    /* Which of them speak TLS, copied; NULL: none. One that is listed both ways speaks both. */
    const bool *listen_tls;
    /* Which of them stay open behind this server: who waits there is left to the next one. Copied;
     * NULL: none */
    const bool *listen_kept;
    unsigned n_listen;
    bool answers_last; /* who connects while the server stops gets an answer, not a reset */
    struct tls *tls;   /* for those; borrowed */
    unsigned connections_max;
    const char *crowded_response; /* head and body for a connection beyond that; NULL: none */
    unsigned descriptors_kept;    /* from connections: base/descriptors.h */
    /* For silence, and for a head. After it, bodies must move at LIMIT_RATE. 0: no limits. */
    unsigned idle_timeout_s;
    size_t head_bytes; /* a longer head gets 414 or 431 */
    /* It learns of buffers that are not resident yet, and limits the kernel's send queues. May be
     * NULL. */
    struct memory_budget *memory;
    const struct clock *clock; /* NULL: the system's */
};

/* Strings, tls and service stay the caller's until httpd_free. */
int httpd_new(struct httpd **out, const struct httpd_conf *conf, struct err *e) CP_MUST_CHECK;
/* Good until httpd_free. */
struct httpd_worker *httpd_worker(struct httpd *h, unsigned i);
int httpd_start(struct httpd *h, struct err *e) CP_MUST_CHECK;
/* Any thread. Workers see `draining` in their next pass. Idle connections close then, and others
 * after their response. If the server answers_last, connections still come, and one that has just
 * got a response may send one more request. */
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
/* The memory that one connection takes at most, without bodies. */
size_t httpd_connection_bytes(size_t head_bytes, bool tls);
/* Of libmicrohttpd, as it runs. */
const char *httpd_library_version(void);

/* What epoll reports for a socket. Embed it in the struct that owns the socket. READY may free that
 * struct, but no other one that has an event: the worker may hold events of it that are not handled
 * yet. */
struct httpd_event {
    void (*ready)(struct httpd_event *e, uint32_t events);
};

/* 0 or -errno. E is ready for EVENTS of FD. After httpd_start. */
int httpd_watch_own(struct httpd_worker *w, int fd, struct httpd_event *e, uint32_t events);
