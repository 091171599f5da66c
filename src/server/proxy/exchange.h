/* exchange: a request of a client, the call to a member, and the answer on its way back. */
#pragma once

#include "net/httpd/httpd.h"
#include "server/proxy/calls.h"
#include "server/proxy/endpoints.h"

enum exchange_state {
    EXCHANGE_TAKING,  /* the request comes */
    EXCHANGE_CALLING, /* suspended until the head of the answer is there */
    EXCHANGE_HEAD,    /* it is, or no member has one */
    EXCHANGE_SENDING, /* the body flows */
    EXCHANGE_GONE     /* the client has left */
};

struct exchange {
    struct httpd_conn conn; /* first */
    enum exchange_state state;

    /* The request. */
    char *method;    /* owned */
    struct buf path; /* decoded */
    bool http10, is_read, is_watch, is_event_source;
    bool event_a_chunk; /* some clients of /v2/keys take a chunk for a document */
    struct buf body;
    bool crowded_out;   /* there was no room for it */
    uint64_t hung_up_s; /* when the client sent its end; 0: not yet */

    /* The call. */
    struct endpoints *endpoints;
    unsigned at, tried; /* place of the one that is asked; how many were */
    struct call call;

    /* The answer. */
    struct buf head; /* its lines, without the first one */
    bool head_is_whole, ended;
    bool awaited;      /* the worker does not end before this request has */
    CURLcode outcome;  /* once it has ended */
    struct buf pieces; /* of the body, not sent yet from place SENT on */
    size_t sent;
    bool paused; /* libcurl has more */
    char last;   /* byte that the client got; 0: none */
};

bool exchange_is_for(const struct exchange *x, const char *path);

/* Callbacks of struct httpd_service. */
enum MHD_Result exchange_on_head(struct httpd_conn *c, const char *method, const char *version);
enum MHD_Result exchange_on_body(struct httpd_conn *c, struct span bytes);
enum MHD_Result exchange_on_end(struct httpd_conn *c);
void exchange_on_done(struct httpd_conn *c);
bool exchange_on_hangup(struct httpd_conn *c);
void exchange_on_second(struct httpd_conn *c);
/* The server stops: watches end, all else is answered. */
void exchange_drain(struct exchange *x);
/* And now this one has had its time. */
void exchange_cut(struct exchange *x);
