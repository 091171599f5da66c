/* worker: what the files of this folder share: the server, and its part in each worker of httpd. */
#pragma once

#include "api/watch/shared_pin.h"
#include "api/watch/watch_stream.h"
#include "base/proto/limits.h"
#include "net/httpd/httpd.h"
#include "server/clients/http_server.h"
#include "server/clients/request_metrics.h"

#include <stdatomic.h>
#include <time.h>

#define WORKERS_MAX 16
#define DATE_BYTES  32

struct accounts;
struct client_watch;

/* What a worker finds in its mailbox. */
enum worker_mail {
    MAIL_WRITTEN = 101, /* struct proposal: answered by the engine */
    MAIL_CONFIRMED,     /* struct quorum_read: given back by the engine */
    MAIL_PROVED,        /* struct secret: given back by the guard */
    MAIL_OPENED,        /* struct watch: subscribed or refused */
    MAIL_CLOSED,        /* struct watch: nothing of it is left at the engine */
    MAIL_EVENTS,        /* struct delivery */
};

/* Events of one turn of the engine for watches of one worker. */
#define DELIVERY_ITEMS 64
struct delivery {
    struct mail mail;
    unsigned n;
    struct {
        struct client_watch *watch;
        struct event *event; /* one reference; NULL: no more will come */
    } items[DELIVERY_ITEMS];
};

/* How far a worker has come with draining. */
enum settled {
    SETTLED_NOT,
    SETTLED_CUT, /* no watch, no listing: what is left are writes and replies in memory */
    SETTLED_ALL, /* nothing is left */
    SETTLED_STATES
};

struct worker {
    struct httpd_worker loop; /* first. Its number is the reader slot at the store, too */
    struct http_server *server;

    struct request_metrics metrics; /* the worker writes, anybody reads */

    /* Engine only: what this turn has gathered, in order. */
    struct mail *out_first, **out_last;
    struct delivery *out_events; /* the open one, already in the chain */

    /* Watches here were told of everything up to this index, by mail that is in the mailbox. */
    _Atomic uint64_t told;

    /* The worker only. */
    uint64_t complete,
        complete_next; /* as told, but that mail was taken, or will be in this pass */
    /* struct client_watch, by place. Due: there is something to do; blocked: its socket takes no
     * more at present */
    struct list watches_idle, watches_due, watches_blocked;
    struct list watches_behind; /* they read the history, a few in each pass */
    uint64_t watch_runs;
    unsigned watches; /* watches that the engine has */
    unsigned unrung;  /* what the engine was given since it was rung for the last time */
    const struct accounts *judged; /* those by which they may be; a reference, or NULL */
    unsigned replying;             /* connections whose reply is on its way out */
    bool drained, cut;             /* the requests were told of it */
    enum settled settled;          /* what http_server_drain knows */
    time_t date_s;
    char date[DATE_BYTES];
};

struct http_server {
    /* Fixed once the threads run. */
    struct api *api;
    struct http_server_conf conf;
    struct httpd *httpd;
    unsigned n_workers;
    struct worker *workers[WORKERS_MAX];
    size_t small_bytes;  /* bodies up to this size are not counted in `bodies` */
    char cluster_id[20]; /* lowercase hex, not padded */
    bool started, draining;

    /* Any thread. */
    /* Listings are cut: afterwards only writes may be under way, and api is only asked for their
     * replies. */
    atomic_bool cut;
    atomic_uint watches;       /* watches that have a client */
    atomic_uint watch_sockets; /* those whose socket is their own */
    atomic_size_t bodies;      /* of requests and replies, see LIMIT_BODIES_BYTES */
    atomic_uint_fast64_t overflows;
    atomic_uint_fast64_t resets[RESET_REASONS];
    struct shared_pins shared_pins;

    pthread_mutex_t lock; /* guards n_settled; only used while draining */
    pthread_cond_t settle;
    unsigned n_settled[SETTLED_STATES]; /* workers that are at least that far */
};

/* worker.c */
void worker_init(struct worker *w, struct http_server *s);
void worker_fini(struct worker *w);
/* The engine was given something: it is rung for before this thread waits again, at the latest. */
void worker_gave(struct worker *w);
/* Callbacks of struct httpd_service. */
void worker_on_pass(struct httpd_worker *worker);
void worker_on_mail(struct httpd_worker *worker, struct mail *first);
void worker_on_served(struct httpd_worker *worker);

/* engine_callbacks.c: engine thread only. */
void engine_callback_written(struct proposal *p);
void engine_callback_confirmed(struct quorum_read *r);
void engine_callback_opened(struct watch *watch);
void engine_callback_ended(struct watch *watch);
void engine_callback_closed(struct watch *watch);
void engine_callback_push(struct subscription *s, struct event *event);
