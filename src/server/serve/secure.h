/* secure: the TLS of the server: certificates from files or made here, and when the files are
 * looked at again. Main thread. */
#pragma once

#include "net/tls/tls.h"
#include "net/call/trust.h"
#include "server/serve/options.h"

struct secure {
    struct tls *clients, *peers; /* NULL: no URL of theirs is https */
    struct tls *calls;        /* to peers, where those have a certificate of their own; or NULL */
    struct peer_trust trust;  /* for calls to peers; into the options and into these: */
    char *own_cert, *own_key; /* files made here */
};

struct secure_expiries {
    struct tls_expiry files[6]; /* a certificate and a CA for clients, peers and calls */
    unsigned n;
};

/* The data directory exists. */
int secure_start(struct secure *s, const struct options *o, struct err *e) CP_MUST_CHECK;
/* Are the files that the settings name good? Makes none. */
int secure_check(const struct options *o, struct err *e) CP_MUST_CHECK;
/* What calls to peers can be made with before there is a data directory: without a certificate of
 * its own making, which none of those who take one demand. */
struct peer_trust secure_trust(const struct options *o);
/* Is there anything to look at? */
bool secure_has_files(const struct secure *s);
/* Lists each file of certificates or CAs once. Any thread. */
struct secure_expiries secure_expiries(const struct secure *s);
/* The one that ends first; all zero without TLS. Any thread. */
struct tls_expiry secure_first_expiry(const struct secure *s);
/* Reads again what has changed, or all of it. */
void secure_refresh(const struct secure *s, bool anyway);
void secure_stop(struct secure *s);
