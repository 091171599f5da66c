/* client_watch: the stream of a watch (watch_stream.h) between its client and the engine. Its lines
 * are sent either by libmicrohttpd (watch_reply.h) or, which needs less memory, on a socket of its
 * own (watch_socket.h). Worker's thread only; the callbacks in engine_callbacks.c may read the
 * fields named fixed. */
#pragma once

#include "api/watch/watch_stream.h"
#include "server/clients/worker.h"

/* Lives until the client has let go of it and the engine has given it back. */
struct client_watch {
    struct watch_stream stream;
    struct worker *worker; /* fixed */

    /* The engine. */
    bool held;    /* it has stream.watch */
    bool opened;  /* and has said so */
    bool leaving; /* and was asked to give it back */

    /* The client: one of the two, or nobody. */
    struct request *request;
    int fd;           /* -1: none */
    size_t sent;      /* bytes of the first line; a watch socket counts those of its chunk */
    uint64_t spoke_s; /* when a line was queued last, monotonic */
    uint64_t end_ns;  /* when the time-out ends it, monotonic; UINT64_MAX: never */
    uint64_t asked;   /* request: the pass in which the body was last asked for */

    struct list place; /* in one of the lists of the worker */
    bool due;          /* in watches_due */
    uint64_t due_run;  /* worker.watch_runs when it came there */
    bool fresh;        /* went live in this pass */
    bool was_live;

    /* watch_socket */
    struct httpd_event ready;
    bool has_input;   /* the client has sent something behind its request */
    bool blocked;     /* the socket takes no more at present: in watches_blocked */
    bool closes;      /* the connection ends with the watch */
    uint64_t moved_s; /* blocked: when it took something last, monotonic */
};

/* Answers K with the watch in R, which it takes, or suspends it until that can be done. The server
 * has counted the watch. */
enum MHD_Result client_watch_open(struct request *k, struct api_result *r);
/* What the engine sent. */
void client_watch_opened(struct client_watch *s);
void client_watch_event(struct client_watch *s, struct event *event); /* takes EVENT */
void client_watch_ended(struct client_watch *s);
void client_watch_closed(struct client_watch *s);

/* The queue is empty: makes more lines. False: there is nothing to send yet. */
bool client_watch_fill(struct client_watch *s);
/* Takes the first line, which was sent. True: it was the last one. */
bool client_watch_sent(struct client_watch *s);
/* This pass, or the next one, looks at S. */
void client_watch_note(struct client_watch *s);
/* The client gets nothing more of it. */
void client_watch_let_go(struct client_watch *s);
/* The server stops: ends it as it should be, as far as the client takes it. */
void client_watch_drain(struct client_watch *s);

/* Once a pass, and behind the mail: those that were noted. */
void client_watches_run(struct worker *w);
/* Once a second: time-outs, sync lines, and clients that take nothing. */
void client_watches_second(struct worker *w);
/* Accounts have changed: ends the watches of W that are not allowed any more. */
void client_watches_judge(struct worker *w);
