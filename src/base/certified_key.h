/* Makes ECDSA keys and their X.509 certificates, for `copse init` and for --auto-tls. All texts are
 * PEM, and results are appended. Functions return a code of GnuTLS, which is negative on failure.
 */
#pragma once

#include "base/buf.h"

#include <gnutls/x509.h>
#include <time.h>

#define CERTIFIED_KEY_ID_BYTES 20

struct certified_key {
    gnutls_x509_privkey_t key;
    gnutls_x509_crt_t certificate;
    unsigned char key_id[CERTIFIED_KEY_ID_BYTES];
};

int certified_key_generate(struct buf *key);
/* With `certificate` NULL, it gets an empty one to describe and sign. `k` must be zeroed, and must
 * be finished also after a failure. */
int certified_key_open(struct certified_key *k, const struct buf *key,
                       const struct buf *certificate);
void certified_key_fini(struct certified_key *k);

int certified_key_add_name(struct certified_key *k, const char *oid, const char *name);
/* `host` is a DNS name, or an IP address without brackets. */
int certified_key_add_host(struct certified_key *k, const char *host);
/* Makes it a certificate for a server and a client, and not for a CA. `usage` has GNUTLS_KEY_
 * flags. */
int certified_key_allow_tls(struct certified_key *k, unsigned usage);
/* Adds what all certificates have, and signs. `issuer` may be `k` itself. */
int certified_key_sign(struct certified_key *k, const struct certified_key *issuer, time_t start_s,
                       time_t end_s, struct buf *out);
/* Appends any certificate, unless `out` has it already. */
int certified_key_export(gnutls_x509_crt_t certificate, struct buf *out);
