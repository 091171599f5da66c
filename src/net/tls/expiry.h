/* When the certificates in a file expire, and when they should be renewed. */
#pragma once

#include "net/tls/tls.h"

#include <gnutls/x509.h>

struct certificates {
    gnutls_x509_crt_t *items;
    unsigned n;
};

/* Returns a negative code of GnuTLS, and leaves `out` empty, unless `pem` has a certificate. */
int expiry_read_certificates(struct certificates *out, const gnutls_datum_t *pem) CP_MUST_CHECK;
void expiry_free_certificates(struct certificates *list);

/* Both set only the times. In a chain, every certificate counts. */
struct tls_expiry expiry_of_chain(struct certificates chain);
/* Only the CAs on which `chain` depends count, because a file often keeps old ones. If it depends
 * on none, the file is only for checking others, and serves until its last CA expires. */
struct tls_expiry expiry_of_authorities(struct certificates authorities, struct certificates chain);
