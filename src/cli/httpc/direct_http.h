/* direct_http: HTTP/1.1 over plain TCP without libcurl, for imports of many keys.
 *
 * An import of 100 000 keys takes 1.6 s of processor time this way, and 5.6 s with libcurl. Of
 * that, 4.7 s remain when handles are set up once and driven by epoll and curl_multi_socket_action.
 *
 * Each connection has one exchange at a time and stays open for the next one. A request is sent
 * once. */
#pragma once

#include "cli/httpc/http.h"

#include <sys/socket.h>

struct direct_http {
    int epoll;
    struct sockaddr_storage to;
    socklen_t to_bytes;
    struct direct_connection *ended; /* linked by next */
};

struct direct_connection {
    int fd;                       /* -1: none */
    const struct http_call *call; /* under way, or NULL */
    struct http_reply *reply;
    struct fail *fail;
    int rc; /* of the last exchange: 0, or ERR_NET with FAIL set */
    struct buf out, in;
    size_t sent;       /* of OUT */
    bool wants_write;  /* waits for EPOLLOUT: to connect, or to send more */
    size_t body_at;    /* in IN: after the head and the chunks that were read; 0: no head yet */
    size_t body_bytes; /* Content-Length; SIZE_MAX: up to the end of the connection */
    bool chunked, closes;
    struct direct_connection *next;
};

/* ADDRESS is numeric. False: there is no such address. */
bool direct_http_init(struct direct_http *d, const char *address, uint16_t port) CP_MUST_CHECK;
void direct_http_fini(struct direct_http *d);

/* Sends CALL over C; all pointers stay until direct_http_wait gives C. */
void direct_http_begin(struct direct_http *d, struct direct_connection *c,
                       const struct http_call *call, struct http_reply *reply, struct fail *f);
/* Waits for the next connection whose exchange has ended. At least one must be under way. NULL:
 * the server was silent for TIMEOUT_MS (-1: no limit). */
struct direct_connection *direct_http_wait(struct direct_http *d, int timeout_ms);
void direct_connection_fini(struct direct_connection *c);
