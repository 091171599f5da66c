/* outgoing_request: a POST to a peer, whose body is sent only once the peer asks for it. */
#pragma once

#include "net/call/call.h"

/* How long a peer may take to accept a connection, and then to say that it wants the body. */
#define REQUEST_CONNECT_MS 2000L
#define REQUEST_ACCEPT_MS  5000L

#define REQUEST_SOCKETS 8

struct peer_conf;

/* Gives up to N bytes of the body, 0 at its end, CURL_READFUNC_PAUSE or CURL_READFUNC_ABORT. Called
 * only when the peer wants the body. */
typedef size_t outgoing_request_read(void *ctx, char *bytes, size_t n);

/* One POST on its way. */
struct outgoing_request {
    struct call call;
    bool accepted;   /* "100 Continue" came */
    bool unanswered; /* it did not come in time */
    struct {         /* tried, the latest ones: a name has several addresses */
        int fd;
        ino_t inode; /* a number that was closed may be another's by now */
    } sockets[REQUEST_SOCKETS];
    unsigned n_sockets;
    outgoing_request_read *read;
    void *ctx;
};

/* Makes a POST ready for URL (scheme, host, port) and PATH; then call_start and call_fini. BYTES:
 * of the body, -1: as many as READ gives. */
void outgoing_request_init(struct outgoing_request *d, const struct peer_conf *by, uint64_t to,
                           const char *url, const char *path);
void outgoing_request_header(struct outgoing_request *d, const char *name, uint64_t value);
void outgoing_request_body(struct outgoing_request *d, int64_t bytes, outgoing_request_read *read,
                           void *ctx);
/* Makes a GET ready in place of a POST. A peer URL responds with PROTOCOL_GET_STATUS. */
void outgoing_request_init_check(struct outgoing_request *d, const struct peer_conf *by,
                                 const char *url);

/* Under way: the connected socket; libcurl itself does not tell before the end. -1: none. */
int outgoing_request_socket(const struct outgoing_request *d);
/* After its end: why it failed, in words. */
const char *outgoing_request_reason(struct outgoing_request *d);
