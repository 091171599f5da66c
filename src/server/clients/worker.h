/* worker: what the files of this folder share: the server, and its part in each worker of httpd.
 * Calls go one way:
 *
 *     httpd ─► service ─► answer_request ─► client_watch ─► reply ─► request
 *                 ▲              ├─► memory_wait  │
 *                 │              └─► the engine ◄─┘
 *                 └── mail ◄── engine_callbacks ◄┘
 */
#pragma once

#include "api/watch/shared_pin.h"
#include "api/watch/watch_stream.h"
#include "base/memory/memory_budget.h"
#include "base/proto/limits.h"
#include "net/httpd/httpd.h"
#include "server/clients/http_server.h"
#include "server/clients/request_metrics.h"

#include <stdatomic.h>

#define MEMORY_LOOK_MS 25 /* between two looks at the requests, while any waits for memory */
_Static_assert(WORKERS_MAX <= API_HEALTH_SLOT, "each worker needs a reader slot of its own");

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

/* The watches of one worker that have news from one turn of the engine. */
#define DELIVERY_ITEMS 63 /* so that it fits into MEM_CACHED_BLOCK_BYTES */
struct delivery {
    struct mail mail;
    unsigned n;
    struct {
        struct client_watch *watch;
        bool has_ended; /* else it was woken */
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
        complete_next;          /* as told, but that mail was taken, or will be in this pass */
    struct list watches;        /* struct client_watch: all that have a client */
    struct list watches_due;    /* there is something to do for them */
    struct list watches_behind; /* they read the history, a few in each pass */
    struct list watches_paused; /* they make their state when state_bytes has gone down */
    size_t state_bytes;         /* of states on their way to clients that are not stalled */
    size_t event_bytes;         /* that watches have begun to send since client_watches_tick */
    unsigned held_watches;      /* those that the engine has */
    unsigned unrung;            /* what the engine was given since it was rung for the last time */
    const struct accounts *judged; /* those by which they may be; a reference, or NULL */
    bool cut;                      /* it has cut its listings and watches */
    enum settled settled;          /* what http_server_drain knows */
    uint64_t looked_s;             /* when it did what is due once a second */
    uint64_t memory_look_ns;       /* memory_wait.c: when its next look is due */
    struct list waits_over;        /* and the requests that have just given up */
};

struct http_server {
    /* Fixed once the threads run. */
    struct api *api;
    struct http_server_conf conf;
    struct httpd *httpd;
    unsigned n_workers;
    struct worker *workers[WORKERS_MAX];
    char cluster_id[20];     /* lowercase hex, not padded */
    size_t connection_bytes; /* the memory that each is charged */
    bool started, draining;

    /* Any thread. */
    /* Listings are cut: afterwards only writes may be under way, and api is only asked for their
     * replies. */
    atomic_bool cut;
    atomic_uint watches;         /* watches that have a client */
    atomic_size_t path_bytes;    /* of their paths, beyond what connection_bytes covers */
    atomic_size_t stalled_bytes; /* kept for watchers that do not read */
    atomic_uint_fast64_t overflows, refused_watches;
    atomic_uint_fast64_t resets[RESET_REASONS];
    struct shared_pins shared_pins;

    pthread_mutex_t lock; /* guards n_settled; only used while draining */
    pthread_cond_t settle;
    unsigned n_settled[SETTLED_STATES]; /* workers that are at least that far */
};

static inline struct worker *worker_of(struct httpd_worker *loop)
{
    return CP_CONTAINER_OF(loop, struct worker, loop);
}

/* http_server.c */

/* How many there may be now, by the flags and by the memory that the data leaves free. */
size_t http_server_connections_limit(const struct http_server *s);
size_t http_server_watches_limit(const struct http_server *s);
/* Is there no memory for another connection beside these? */
bool http_server_is_full(const struct http_server *s, unsigned connections);
/* Is there memory for another watch beside these? */
bool http_server_fits_watch(const struct http_server *s, unsigned watches);

/* service.c */
extern const struct httpd_service client_service;
void worker_init(struct worker *w, struct http_server *s);
void worker_fini(struct worker *w);

/* engine_callbacks.c */

/* The engine was given something: it is rung for before this thread waits again, at the latest. */
void worker_gave(struct worker *w);
void worker_ring(struct worker *w);
/* Engine thread only. */
void engine_callback_written(struct proposal *p);
void engine_callback_confirmed(struct quorum_read *r);
void engine_callback_opened(struct watch *watch);
void engine_callback_ended(struct watch *watch);
void engine_callback_closed(struct watch *watch);
void engine_callback_wake(struct subscription *s);
