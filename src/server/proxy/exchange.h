/* exchange: a request of a client, the call to a member, and the answer on its way back. */
#pragma once

#include "server/proxy/answer.h"
#include "server/proxy/endpoints.h"
#include "server/proxy/request_head.h"

struct exchange {
    struct httpd_conn conn; /* first */

    /* The request. */
    struct request_head head;
    struct buf body;
    size_t reserved_bytes;
    bool crowded_out;   /* there was no room for it */
    bool found_none;    /* all endpoints were left out when it came */
    uint64_t hung_up_s; /* when the client sent its end; 0: not yet */

    /* The call. While there are endpoints, the worker does not end. */
    struct endpoints *endpoints;
    struct endpoints_walk walk;
    unsigned tried;            /* endpoints */
    struct endpoint *endpoint; /* that is asked */
    /* The first one that has forgotten the past. If no other one answers, it is asked again. */
    struct endpoint *forgetful;
    uint64_t frozen_before_ns; /* of that endpoint, when the call began */
    uint64_t called_s;
    bool was_repeated; /* the call to that endpoint */
    bool told_hangup;  /* in that call */
    struct call call;
    struct answer answer;
};

/* Callbacks of struct httpd_service. */
void exchange_on_head(struct httpd_conn *c, const struct httpd_head *head);
void exchange_on_body(struct httpd_conn *c, struct span bytes);
/* Does nothing until the proxy is open: call it again then. */
void exchange_on_end(struct httpd_conn *c);
enum httpd_next exchange_on_room(struct httpd_conn *c, struct httpd_bytes *piece);
void exchange_on_done(struct httpd_conn *c);
void exchange_on_hangup(struct httpd_conn *c);
void exchange_on_second(struct httpd_conn *c);
/* In each pass, after the sockets of the calls were served. */
void exchanges_tell_hangups(struct httpd_worker *w);
/* The server stops: watches end, all else is answered. */
void exchange_drain(struct httpd_conn *c);
