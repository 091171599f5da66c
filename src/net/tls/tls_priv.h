/* What the files of this folder share. */
#pragma once

#include "net/tls/verdict.h"

#include <pthread.h>
#include <sys/stat.h>

struct tls {
    /* Fixed after tls_new. */
    struct tls_conf conf; /* owned strings */
    gnutls_priority_t priority;

    pthread_mutex_t lock; /* only tls_refresh changes these three, so it reads them without */
    struct tls_set *set;
    struct verdicts verdicts;
    char trouble[ERR_TEXT_BYTES]; /* see tls_trouble */
    atomic_bool was_held;

    /* tls_refresh only. */
    struct stat seen[TLS_FILES]; /* of the files before they were read last */
    unsigned warned[TLS_FILES]; /* of the expiry: see urgency() */

    /* Any thread: refusals are logged at most once a second. */
    atomic_int_fast64_t refusal_s;
    atomic_uint_fast64_t unsaid;
};

/* Gives a reference. */
struct tls_set *tls_current(struct tls *t);
