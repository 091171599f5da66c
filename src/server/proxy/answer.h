/* answer: the response of a member, from libcurl to the client, through a bounded buffer. */
#pragma once

#include "server/proxy/request_head.h"

/* What the head of the response means. */
enum answer_stage {
    ANSWER_AWAITED,
    ANSWER_BEGUN,    /* the client gets the member's head */
    ANSWER_FOREIGN,  /* it is from another cluster, so the call ends there */
    ANSWER_DECLINED, /* the member stops, or is full or sick, so the read goes elsewhere */
    ANSWER_FORGOTTEN, /* it has done nothing, because it lacks a past that another may remember */
};

struct answer {
    struct httpd_conn *conn;
    struct call *call;
    const struct request_head *request;
    bool may_go_elsewhere; /* set by the owner: it is a read, and there is another member to ask */
    bool may_ask_others;   /* the same for a request of any method, which this member has refused */

    size_t head_bytes;
    enum answer_stage stage;
    uint64_t begun_ns; /* when the head arrived */
    bool is_outage;    /* the head says that this member cannot serve just now */
    bool in_lines;     /* the body has the events of a watch */
    struct buf body;   /* not sent yet from SENT on */
    size_t sent;
    bool lent;        /* httpd has a piece of BODY, which must not move */
    bool within_line; /* the client has a part of a line */
    bool paused;      /* libcurl has more */
    bool starved;     /* httpd waits for more */
    bool ended, whole;
};

/* Streams the response of CALL, which has not started yet, to CONN. Borrows all three. */
void answer_init(struct answer *a, struct httpd_conn *conn, struct call *call,
                 const struct request_head *request);
void answer_fini(struct answer *a);
/* The call is over, and is not used any more. WHOLE: all of the body has come. */
void answer_end(struct answer *a, bool whole);
/* httpd_service.on_room. */
enum httpd_next answer_next(struct answer *a, struct httpd_bytes *piece);
