/* Which certificates of a chain and of a CA file count, and when they expire. */
#pragma once

#include "net/tls/tls.h"

#include <gnutls/x509.h>

#define EXPIRY_NEVER ((struct tls_expiry){.end_s = TLS_NEVER, .soon_s = TLS_NEVER})

struct certificates {
    gnutls_x509_crt_t *items;
    unsigned n;
};

/* The way from a certificate to a trusted CA. It borrows from the lists in which it was found. */
struct expiry_path {
    struct certificates chain; /* the part of the chain that is needed */
    gnutls_x509_crt_t anchor;  /* the CA; NULL if there is none, and then all the chain is needed */
};

/* Returns a negative code of GnuTLS, and leaves `out` empty, unless `pem` has a certificate. */
int expiry_read_certificates(struct certificates *out, const gnutls_datum_t *pem) CP_MUST_CHECK;
void expiry_free_certificates(struct certificates *list);
bool expiry_is_root(gnutls_x509_crt_t crt);

/* Returns the path whose CAs last longest. There are several if a CA was renewed with the same
 * key, or is signed by two roots. `chain` is in order, with our own certificate first. */
struct expiry_path expiry_find_path(struct certificates chain, struct certificates authorities);

/* Every certificate of `list` counts. */
struct tls_expiry expiry_of_all(struct certificates list, int64_t now_s);
/* The CAs on `own`, the path of our own certificate, count. The others count until the file has a
 * successor for them, because a file often keeps old CAs. */
struct tls_expiry expiry_of_authorities(struct certificates authorities, struct expiry_path own,
                                        int64_t now_s);
/* Only the first CA of the file on the way up `chain` counts. OpenSSL takes that one, even
 * if it has expired and the chain has its renewal. */
struct tls_expiry expiry_of_nearest_ca(struct certificates chain, struct certificates authorities,
                                       int64_t now_s);
/* Returns the next time after `now_s` at which a certificate of `list` becomes valid, begins to
 * expire soon, or has expired. */
int64_t expiry_next_change_s(struct certificates list, int64_t now_s);
