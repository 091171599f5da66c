/* The one check of whether the files of a side work, and until when. It asks what the other side
 * will ask, and leaves the answers to GnuTLS.
 *
 * Members are set up alike, so the CA file and CRL for peers are taken for those of the other side.
 * What clients trust is unknown: the CA file for clients is only for checking them. */
#pragma once

#include "net/tls/set.h"

struct verdicts {
    struct tls_verdict cert, ca;
    int64_t from_s, until_s; /* outside this time, the same files must be judged again */
};

/* Judges the certificate of `set` for each use in `conf`, and its CA file. It verifies signatures,
 * so keep the result. */
struct verdicts verdict_judge(const struct tls_set *set, const struct tls_conf *conf,
                              int64_t now_s);

/* Returns why a listener with these could never complete a handshake, or NULL. */
const struct tls_fault *verdict_try_listener(const struct tls_set *set, gnutls_priority_t priority);
/* Returns false if the key usage forbids signatures, which every handshake needs. */
bool verdict_may_sign(gnutls_x509_crt_t crt);
