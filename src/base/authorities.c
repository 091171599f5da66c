#include "base/authorities.h"

#include <stddef.h>
#include <unistd.h>

static const char *const files[] = {
#ifdef COPSE_STATIC
    "/etc/ssl/certs/ca-certificates.crt",                /* Debian, Alpine, Arch */
    "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", /* RHEL, Fedora */
    "/etc/pki/tls/certs/ca-bundle.crt",                  /* older RHEL */
    "/etc/ssl/ca-bundle.pem",                            /* SUSE */
    "/etc/ssl/cert.pem",                                 /* Alpine */
#endif
    NULL,
};

const char *authorities_file(void)
{
    const char *const *file = files;

    while (*file != NULL && access(*file, R_OK) != 0)
        file++;
    return *file;
}
