/* set: the files of one side as gnutls wants them. Never changed once it is read, counted, used by
 * any number of sessions in any thread. Each session is given its set before the handshake, because
 * libmicrohttpd takes a certificate only once, and its callback cannot choose authorities. */
#pragma once

#include "base/buf.h"
#include "base/err.h"
#include "net/tls/expiry.h"

#include <gnutls/gnutls.h>
#include <stdatomic.h>

struct tls_set {
    atomic_uint refs;
    gnutls_certificate_credentials_t credentials;
    struct certificates chain;       /* as it is sent; empty without a certificate */
    struct certificates authorities; /* empty without a CA file */
    const struct tls_fault *listener_fault; /* see verdict_try_listener */
    /* The key of session tickets. Each set has its own, because a client that resumes a session
     * verifies the certificate with which that session began. */
    gnutls_datum_t tickets;
    struct {
        struct buf bytes;
        int fd; /* of a file without a name that holds the bytes; -1: none */
        char path[32];
        const char *origin; /* where they came from */
    } copies[TLS_FILES];
};

/* Reads the files of CONF. If one is wrong, E names the first and says why. Its content is then
 * taken from BEFORE; if that is NULL, or memory is short, the result is NULL. With KEEPS_IDENTITY,
 * the certificate and key are those of BEFORE in any case. */
struct tls_set *set_read(const struct tls_conf *conf, const struct tls_set *before,
                         bool keeps_identity, struct err *e);
void set_unref(struct tls_set *s);
/* The bytes of the file at PATH; gnutls_free them. */
int set_read_file(const char *path, gnutls_datum_t *out, struct err *e) CP_MUST_CHECK;
