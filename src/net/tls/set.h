/* set: the files of one side as gnutls wants them. Never changed once it is read, counted, used by
 * any number of sessions in any thread. Each session is given its set before the handshake, because
 * libmicrohttpd takes a certificate only once, and its callback cannot choose authorities. */
#pragma once

#include "base/err.h"
#include "net/tls/tls.h"

#include <gnutls/gnutls.h>
#include <stdatomic.h>

struct tls_set {
    atomic_uint refs;
    gnutls_certificate_credentials_t credentials;
    bool has_authorities;
    bool lacks_client_auth; /* a server would refuse the certificate from a client */
    struct tls_expiry expiry[TLS_FILES]; /* the times of TLS_CERT and TLS_CA */
    struct {
        int fd; /* of a file without a name that holds the bytes; -1: none */
        char path[32];
        const char *origin; /* where they came from */
    } copies[TLS_FILES];
};

int set_read(struct tls_set **out, const struct tls_conf *conf, struct err *e) CP_MUST_CHECK;
void set_unref(struct tls_set *s);
/* The bytes of the file at PATH; gnutls_free them. */
int set_read_file(const char *path, gnutls_datum_t *out, struct err *e) CP_MUST_CHECK;
