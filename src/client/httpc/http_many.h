/* http_many: many requests at a time. Each has a connection, which stays open for the next one. */
#pragma once

#include "client/httpc/http.h"

struct http_many;

/* A request and its response. Owned by http_many. */
struct http_exchange {
    struct http_call call;
    struct buf url, body; /* memory that CALL may point to */
    void *user;           /* for the caller */
    uint64_t sent_ns;     /* for the caller */
    /* valid once it has ended */
    int rc; /* 0, or ERR_NET with FAIL set */
    struct http_reply reply;
    struct fail fail;
};

/* Uses the TLS settings and the open connections of LIKE, which must outlive it.
 * Requests may go to different servers. */
struct http_many *http_many_new_servers(struct http *like, unsigned connections);
/* Cancels what is under way. */
void http_many_free(struct http_many *m);
/* Returns an exchange to fill in, or NULL while all connections are in use. */
struct http_exchange *http_many_idle(struct http_many *m);
bool http_many_is_busy(const struct http_many *m);
/* Sends the call of EXCHANGE, which http_many_idle has just returned. */
void http_many_begin(struct http_many *m, struct http_exchange *exchange);
/* Waits until an exchange ends. Its fields stay valid until the next http_many_begin. Returns NULL
 * if none is under way. */
struct http_exchange *http_many_wait(struct http_many *m);
/* Gives an exchange that has ended, as http_many_wait does. If there is none, waits until one might
 * have or one of the descriptors is readable, and returns NULL. */
struct http_exchange *http_many_poll(struct http_many *m, const int *fds, size_t count);
/* After an exchange has ended: gives up half of the idle connections, and at least one. Returns
 * false, and keeps the connection, if it is the last one. */
bool http_many_retire(struct http_many *m);
