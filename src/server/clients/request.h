/* request: one client connection and the request that is under way on it; its worker's thread only.
 *
 *     IDLE ─► BODY ─► REPLYING ─► IDLE             answered at once
 *               ├─► PROVING ⇒ PROVED ─► as BODY     a password not known yet
 *               ├─► WRITING ⇒ WRITTEN ─► REPLYING
 *               ├─► READING ⇒ READ ─► REPLYING      quorum=true
 *               └─► OPENING ⇒ OPENED ─► STREAMING   a watch; or REPLYING when refused or
 *                         │                         already answered
 *                         └─► GONE                  the client left meanwhile
 *
 * ⇒: suspended, woken by the worker's mailbox.
 */
#pragma once

#include "server/clients/worker.h"

enum request_state {
    REQUEST_IDLE,      /* none, or its head has not come */
    REQUEST_BODY,      /* the head was fine, the body comes */
    REQUEST_PROVING,   /* suspended; the guard has a password */
    REQUEST_PROVED,    /* it is back, and the request is handled anew */
    REQUEST_WRITING,   /* suspended; the engine has the proposal */
    REQUEST_WRITTEN,   /* the proposal is back */
    REQUEST_READING,   /* suspended; the engine has the quorum read */
    REQUEST_READ,      /* it is back */
    REQUEST_OPENING,   /* suspended; the engine has the watch */
    REQUEST_OPENED,    /* the watch is open or refused, nothing is sent yet */
    REQUEST_STREAMING, /* head sent, the body grows; suspended while there is nothing to send */
    REQUEST_REPLYING,  /* the whole reply is libmicrohttpd's */
    REQUEST_GONE,      /* nobody to answer */
    REQUEST_STATES
};

struct request {
    struct httpd_conn conn; /* first. Its since_s is when this state began; for BODY, when the
                               target came */
    enum request_state state;
    bool hangup_looked_for; /* during this request */

    enum v2_method method;
    bool http10;
    bool too_large;
    bool crowded_out;     /* its body found no room */
    size_t body_counted;  /* bytes of it in bodies of the server */
    size_t reply_counted; /* the same of the reply */
    size_t head_bytes;    /* as LIMIT_HEAD_BYTES counts */
    enum api_counted counted;
    uint64_t begin_ns;      /* monotonic: when the request was complete */
    struct span path_query; /* in conn.target: without scheme and host */
    struct span host;       /* what the target names, else the header */
    struct span content_type, origin, authorization, if_match, if_none_match, accept,
        last_event_id; /* libmicrohttpd's, valid until the request ends; host may be, too */
    bool asks_more;    /* a preflight: for what cors_names_condition or PATCH stands for */
    struct buf body;
    int status; /* of the reply that is on its way; 0: none yet */

    /* What it waits for or sends. */
    struct secret *secret;     /* PROVING: the guard's; afterwards what it said */
    struct proposal *proposal; /* WRITTEN: given back */
    struct quorum_read *read;  /* READING: the engine's; READ: given back */
    bool no_value;
    bool refused;                /* the engine has taken neither write nor watch */
    struct client_watch *watch;  /* OPENING, OPENED, STREAMING; NULL once the stream has ended */
    struct api_listing *listing; /* where the next piece comes from; NULL: it is the last one */
    struct buf piece;
    size_t piece_at;
    uint64_t listed; /* bytes handed out */
    bool listing_cut;
};

static inline struct worker *worker_of(const struct request *k)
{
    return CP_CONTAINER_OF(k->conn.worker, struct worker, loop);
}

/* From now on NOW bytes of K, *COUNTED of which were counted before, are kept. False: all clients
 * together have more than there is room for. */
bool request_count_bytes(struct request *k, size_t *counted, size_t now);
/* The only place where a state changes. */
void request_move(struct request *k, enum request_state to);
/* Draining has begun: end what would not end by itself. */
void request_drain(struct request *k);
/* The grace is over: no more bytes out of the store. */
void request_cut(struct request *k);

/* answer_request.c */

/* The request is whole, or too large to be. */
enum MHD_Result request_handle(struct request *k);
/* The user that the client's certificate names; ptr NULL: none, or it does not count. */
struct span request_cert_user(const struct request *k);
/* The connection broke between the resumption and the repeated call. */
void request_forget(struct request *k);
/* The engine has answered (or refused to take) the write of a request. */
void request_written(struct proposal *p);
/* The same for a quorum read. */
void request_confirmed(struct quorum_read *r);
/* The guard has done what it had to. */
void request_proved(struct secret *s);

/* Callbacks of struct httpd_service. */
enum MHD_Result request_on_head(struct httpd_conn *conn, const char *method, const char *version);
enum MHD_Result request_on_body(struct httpd_conn *conn, struct span bytes);
enum MHD_Result request_on_end(struct httpd_conn *conn);
void request_on_done(struct httpd_conn *conn);
void request_on_close(struct httpd_conn *conn);
bool request_on_hangup(struct httpd_conn *conn);
/* Ends what makes no headway although bytes move: libmicrohttpd's own time-out counts from the last
 * byte. */
void request_on_second(struct httpd_conn *conn);
