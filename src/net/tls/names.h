/* names: the name of a certificate, and comma-separated lists of those that it may have. Pure. */
#pragma once

#include <gnutls/x509.h>
#include <stdbool.h>
#include <stddef.h>

#define NAME_BYTES 256

/* Reads the common name of the subject as UTF-8. Of several it takes the last, as etcd does.
 * Returns false if there is none, or if that one is too long or not text. */
bool names_read_common(gnutls_x509_crt_t certificate, char out[NAME_BYTES]);
/* Takes the next name off LIST into OUT, without the blanks around it; false at the end. */
bool names_next(const char **list, char out[NAME_BYTES]);
/* Is NAME in LIST, or all of it? */
bool names_has(const char *list, const char *name);
/* Is the certificate valid for one of the hosts in LIST? */
bool names_has_host(const char *list, gnutls_x509_crt_t certificate);
/* Returns why the certificate is not allowed, or NULL. An empty list allows all. */
const char *names_objection(gnutls_x509_crt_t certificate, const char *common_names,
                            const char *hosts);
