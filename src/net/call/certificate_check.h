/* certificate_check: the checks on a peer's certificate that libcurl leaves to us. They work with
 * each of its flavours, and come before anything is said to the peer. libcurl cannot compare a
 * common name, and with OpenSSL it refuses every peer once a revocation list has expired. */
#pragma once

#include "base/err.h"
#include "net/call/trust.h"

#include <curl/curl.h>

struct certificate_check {
    CURL *easy;
    const char *allowed_cn, *crl_file; /* "": not asked for */
    struct err refusal;                /* code != 0: the call ended for this reason */
};

/* Can this libcurl show the certificates of peers? */
bool certificate_check_is_possible(void);
/* Has EASY, whose URL is https, check what T asks for. V and the strings of T stay until the call
 * is over. */
void certificate_check_init(struct certificate_check *v, CURL *easy, const struct peer_trust *t);
