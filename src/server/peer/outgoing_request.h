/* outgoing_request: requests to peers; the one place where options of libcurl are set. */
#pragma once

#include "base/buf.h"
#include "base/err.h"

#include "server/peer/certificate_check.h"
#include "server/peer/trust.h"

#include <curl/curl.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

/* How long a peer may take to accept a connection, and then to say that it wants the body. */
#define REQUEST_CONNECT_MS 2000L
#define REQUEST_ACCEPT_MS  5000L
/* After this time without a sign of the other machine a stream is given up. */
#define REQUEST_SILENCE_MS 5000

#define REQUEST_SOCKETS 8

/* What all calls of a member have in common. */
struct caller {
    uint64_t cluster_id, member_id;
    uint64_t restore_id; /* 0: none */
    const struct peer_trust *trust;
};

struct outgoing_request;

/* Gives up to N bytes of the body, 0 at its end, CURL_READFUNC_PAUSE or CURL_READFUNC_ABORT. Called
 * only when the peer wants the body. */
typedef size_t outgoing_request_read(void *ctx, char *bytes, size_t n);

/* One POST on its way. */
struct outgoing_request {
    CURL *easy;
    struct curl_slist *headers;
    char words[CURL_ERROR_SIZE]; /* libcurl's own, on failure */
    struct buf reply;            /* its first bytes */
    bool accepted;               /* "100 Continue" came */
    bool is_file;                /* the peer may need time to write it */
    struct {                     /* tried, the latest ones: a name has several addresses */
        int fd;
        ino_t inode; /* a number that was closed may be another's by now */
    } sockets[REQUEST_SOCKETS];
    unsigned n_sockets;
    struct tls_set *files; /* held; NULL: none */
    struct certificate_check check;
    outgoing_request_read *read;
    void *ctx;
};

/* What all calls to members have in common: a GET of URL PATH on a connection of its own. WORDS:
 * CURL_ERROR_SIZE bytes. HELD gets what tls_let_go takes after the call, or NULL. */
CURL *outgoing_easy_new(const struct peer_trust *trust, const char *url, const char *path,
                        char *words, struct certificate_check *check, struct tls_set **held);

/* The X-Etcd-Cluster-Id of the reply that EASY got; 0: none. */
uint64_t outgoing_cluster_id(CURL *easy);

/* Process-wide; once before all threads, once after. */
void outgoing_requests_init(void);
void outgoing_requests_fini(void);

/* Can calls do what T asks for? ERR_VERSION: not with this libcurl. */
int outgoing_request_check(const struct peer_trust *t, struct err *e) CP_MUST_CHECK;

/* Makes a POST ready for URL (scheme, host, port) and PATH; curl's private pointer is D. BYTES: of
 * the body, -1: as many as READ gives. */
void outgoing_request_init(struct outgoing_request *d, const struct caller *by, uint64_t to,
                           const char *url, const char *path);
void outgoing_request_header(struct outgoing_request *d, const char *name, uint64_t value);
void outgoing_request_body(struct outgoing_request *d, int64_t bytes, outgoing_request_read *read,
                           void *ctx);
/* Not in a multi handle any more. A zeroed one is fine. */
void outgoing_request_fini(struct outgoing_request *d);

/* Under way: the connected socket; libcurl itself does not tell before the end. -1: none. */
int outgoing_request_socket(const struct outgoing_request *d);
/* After its end with RC: the status of the reply (0: none), and why it failed, in words. */
long outgoing_request_status(const struct outgoing_request *d);
const char *outgoing_request_reason(struct outgoing_request *d, CURLcode rc);

/* GET URL PATH, waiting at most TIMEOUT_MS. 0, with the status, the X-Etcd-Cluster-Id (0: none) and
 * up to MAX bytes of the body appended to OUT; or ERR_NET. For the start of a member, before there
 * is a struct peer. TRUST may be NULL where there are no https URLs. */
int outgoing_request_get(const struct peer_trust *trust, const char *url, const char *path,
                         long timeout_ms, size_t max, long *status, uint64_t *cluster_id,
                         struct buf *out, struct err *e) CP_MUST_CHECK;
