#include "base/pem_error.h"

#include <gnutls/gnutls.h>
#include <string.h>

#define CERTIFICATE "BEGIN CERTIFICATE-----"
#define KEY         "PRIVATE KEY-----"
#define EMPTY       "the file is empty"

int pem_error(struct err *e, const char *path, int code)
{
    /* What scripts often get wrong, and Go does not mind. */
    if (code == GNUTLS_E_X509_CERTIFICATE_ERROR)
        return err_set(e, ERR_MALFORMED,
                       "%s: invalid certificate; if it has extensions, its version must be 3",
                       path);
    return err_set(e, ERR_MALFORMED, "%s: %s", path, gnutls_strerror(code));
}

int pem_error_of_certificate(struct err *e, const char *path, const char *pem, int code)
{
    if (strstr(pem, CERTIFICATE) != NULL)
        return pem_error(e, path, code);
    if (strstr(pem, KEY) != NULL)
        return err_set(e, ERR_MALFORMED,
                       "%s: found a key rather than a certificate; are the two files swapped?",
                       path);
    return err_set(e, ERR_MALFORMED, "%s: %s; give the file with the certificate", path,
                   pem[0] == '\0' ? EMPTY : "found no certificate in PEM format");
}

int pem_error_of_key(struct err *e, const char *path, const char *pem, int code)
{
    if (strstr(pem, "BEGIN ENCRYPTED") != NULL || strstr(pem, "4,ENCRYPTED") != NULL)
        return err_set(e, ERR_MALFORMED,
                       "%s: the key is encrypted; decrypt it with: openssl pkey -in %s -out NEW",
                       path, path);
    if (strstr(pem, KEY) != NULL)
        return pem_error(e, path, code);

    const char *found = "found no private key in PEM format";

    if (pem[0] == '\0')
        found = EMPTY;
    else if (strstr(pem, CERTIFICATE) != NULL)
        found = "found a certificate rather than a key";
    return err_set(e, ERR_MALFORMED, "%s: %s; give the file with the private key", path, found);
}

int pem_error_of_pair(struct err *e, const char *certificate_path, const char *key_path)
{
    return err_set(e, ERR_MALFORMED, "tls: the key in %s does not match the certificate in %s",
                   key_path, certificate_path);
}
