/* tls: the certificate, key, authorities and revocation lists of one side of the member (clients or
 * peers), read from files and read again when these change; and the server's side of a
 * connection. Knows gnutls and files; neither sockets nor HTTP. */
#pragma once

#include "base/buf.h"
#include "base/err.h"
#include "base/span.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct tls;
struct tls_set;
struct gnutls_session_int;
struct gnutls_priority_st;

/* Strings are copied; "" for what is not wanted. */
struct tls_conf {
    const char *side;      /* "client" or "peer": names it in the log */
    const char *cert_file; /* PEM: certificate, then its intermediates */
    const char *key_file;
    const char *ca_file;      /* PEM; given: a client must show a certificate one of these signed */
    const char *crl_file;     /* PEM or DER, of authorities in ca_file */
    const char *allowed_cn;   /* given: and its common name must be one of these, comma-separated */
    const char *allowed_host; /* given: and it must be for one of these hosts */
    const char *cipher_suites;             /* as --cipher-suites */
    const char *min_version, *max_version; /* "TLS1.2", "TLS1.3", or "" for any of both */
};

/* Reads the files; the error names the one that is wrong and why. */
int tls_new(struct tls **out, const struct tls_conf *conf, struct err *e) CP_MUST_CHECK;
/* After the last visit has ended. */
void tls_free(struct tls *t);

/* Reads the files again if one has changed, or in any case. What is wrong is logged once, and what
 * was there before stays in use. Warns of certificates that are about to expire. One thread. */
void tls_refresh(struct tls *t, bool anyway);
/* The earliest expiry in the certificate file, in seconds since 1970. Any thread. */
int64_t tls_not_after(struct tls *t);
/* Whether a client's certificate was refused within the last seconds. Any thread. */
bool tls_refuses_lately(struct tls *t);

/* The files as they were read last, for libraries that want names to open: those are good until
 * tls_let_go. A file that has become bad since is not among them. Any thread. */
enum tls_file { TLS_CERT, TLS_KEY, TLS_CA, TLS_CRL, TLS_FILES };
struct tls_set *tls_hold(struct tls *t);
void tls_let_go(struct tls_set *s);
/* "" for what is not wanted. */
const char *tls_path(const struct tls_set *s, enum tls_file which);

#define TLS_RECORD_BYTES 16384 /* of text, at most */

enum tls_state {
    TLS_HANDSHAKE,
    TLS_OPEN,  /* the client is verified, also if it has resumed a session */
    TLS_ENDED, /* it has said that it sends no more, and may still read */
    TLS_FAILED /* the output may hold an alert that says why */
};

/* One connection of a client, from before its handshake to its end; one thread. It works in memory:
 * the caller brings what the socket has, and takes from the front of both buffers. */
struct tls_visit {
    enum tls_state state;
    struct buf input;  /* what the client has said, decrypted; none before TLS_OPEN */
    struct buf output; /* records that are to be sent */
    char *cn;          /* of the client's certificate, from TLS_OPEN on; NULL without one */

    /* Private. */
    struct tls *tls;
    struct tls_set *set; /* counted */
    struct gnutls_session_int *session;
    struct span records; /* during tls_visit_decrypt: what gnutls has not read yet */
    int fd;
    bool verified;
    bool old_version; /* the client offers only versions before TLS 1.2 */
};

/* FD only tells the log who was refused. Returns NULL if gnutls has no memory. */
struct tls_visit *tls_visit_begin(struct tls *t, int fd);
/* NULL is fine. */
void tls_visit_end(struct tls_visit *v);
/* Takes the next bytes from the client, cut anywhere. May change the state and add to both buffers.
 */
void tls_visit_decrypt(struct tls_visit *v, struct span records);
/* Adds BYTES to the output, after the handshake. May change the state to TLS_FAILED. */
void tls_visit_encrypt(struct tls_visit *v, struct span bytes);
/* Adds to the output that nothing more will be sent. */
void tls_visit_bye(struct tls_visit *v);

/* Checks what another library leaves to us when it calls a server. PEM: the certificates that the
 * server showed, its own first. ALLOWED_CN: the common names it may have; CRL_FILE: revocation
 * lists, PEM or DER; "" for no check. 0, or a negative code with the reason. */
int tls_check_chain(struct span pem, const char *allowed_cn, const char *crl_file,
                    struct err *e) CP_MUST_CHECK;

/* The cipher suites and versions of CONF as a priority string of gnutls in OUT. */
#define TLS_PRIORITY_BYTES 512
int tls_priority(char out[TLS_PRIORITY_BYTES], const struct tls_conf *conf,
                 struct err *e) CP_MUST_CHECK;

/* A key and a certificate that it has signed itself, for HOSTS, as DIR/key.pem and DIR/cert.pem.
 * Those that are there are kept unless they have expired. Source: etcd 3.4, --auto-tls. */
#define TLS_SELF_YEARS_MAX 100
int tls_self_signed(const char *dir, const char *const *hosts, unsigned n_hosts, unsigned years,
                    struct err *e) CP_MUST_CHECK;
