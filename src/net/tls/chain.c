/* chain: checks on the certificates of a server that was called with another library. */
#include "net/tls/crl.h"
#include "net/tls/names.h"
#include "net/tls/tls.h"

#include <string.h>

static int check_cn(gnutls_x509_crt_t own, const char *allowed, struct err *e)
{
    char cn[NAME_BYTES];

    if (!names_read_common(own, cn))
        return err_set(e, ERR_FOREIGN, "its certificate has no common name; allowed is \"%s\"",
                       allowed);
    if (!names_has(allowed, cn))
        return err_set(e, ERR_FOREIGN, "the common name of its certificate is \"%s\", not \"%s\"",
                       cn, allowed);
    return 0;
}

static int check_revoked(const gnutls_x509_crt_t *chain, unsigned n, const char *crl_file,
                         struct err *e)
{
    struct crl crl;
    int rc = crl_read(&crl, crl_file, e);

    if (rc < 0)
        return rc;
    for (unsigned i = 0; i < n && rc == 0; i++) {
        if (gnutls_x509_crt_check_revocation(chain[i], crl.lists, crl.n) != 0)
            rc = err_set(e, ERR_FOREIGN, "its certificate%s is revoked",
                         i == 0 ? "" : "'s CA");
    }
    crl_fini(&crl);
    return rc;
}

int tls_check_chain(struct span pem, const char *allowed_cn, const char *crl_file, struct err *e)
{
    const gnutls_datum_t text = {.data = (unsigned char *)(uintptr_t)pem.ptr,
                                 .size = (unsigned)pem.len};
    gnutls_x509_crt_t *chain = NULL;
    unsigned n = 0;
    int rc = gnutls_x509_crt_list_import2(&chain, &n, &text, GNUTLS_X509_FMT_PEM, 0);

    if (rc < 0 || n == 0)
        return err_set(e, ERR_FOREIGN, "its certificate cannot be read: %s", gnutls_strerror(rc));
    rc = allowed_cn[0] != '\0' ? check_cn(chain[0], allowed_cn, e) : 0;
    if (rc == 0 && crl_file[0] != '\0')
        rc = check_revoked(chain, n, crl_file, e);
    for (unsigned i = 0; i < n; i++)
        gnutls_x509_crt_deinit(chain[i]);
    gnutls_free(chain);
    return rc;
}
