/* set: see set.h. The words for files that cannot be had are Go's. */
#include "net/tls/set.h"

#include "base/mem.h"
#include "net/tls/crl.h"
#include "net/tls/expiry.h"

#include <ctype.h>
#include <errno.h>
#include <gnutls/x509.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

int set_read_file(const char *path, gnutls_datum_t *out, struct err *e)
{
    char words[128];

    if (gnutls_load_file(path, out) == 0)
        return 0;
    snprintf(words, sizeof(words), "%s", strerror(errno));
    return err_set(e, errno != 0 ? -errno : -EIO, "open %s: %c%s", path,
                   tolower((unsigned char)words[0]), words + 1);
}

/* Keeps what is good; where the system has no such files, the original has to do. */
static void keep_copy(struct tls_set *s, enum tls_file which, const char *origin,
                      const gnutls_datum_t *bytes)
{
    int fd = memfd_create("tls", MFD_CLOEXEC);

    s->copies[which].origin = origin;
    if (fd < 0)
        return;
    snprintf(s->copies[which].path, sizeof(s->copies[which].path), "/proc/self/fd/%d", fd);
    if (write(fd, bytes->data, bytes->size) == (ssize_t)bytes->size &&
        access(s->copies[which].path, R_OK) == 0)
        s->copies[which].fd = fd;
    else
        close(fd);
}

const char *tls_path(const struct tls_set *s, enum tls_file which)
{
    if (s->copies[which].fd >= 0)
        return s->copies[which].path;
    return s->copies[which].origin != NULL ? s->copies[which].origin : "";
}

static int refuse(struct err *e, const char *path, int code)
{
    /* What scripts often get wrong, and Go does not mind. */
    if (code == GNUTLS_E_X509_CERTIFICATE_ERROR)
        return err_set(e, ERR_MALFORMED,
                       "%s: invalid certificate; if it has extensions, its version must be 3", path);
    return err_set(e, ERR_MALFORMED, "%s: %s", path, gnutls_strerror(code));
}

/* GnuTLS has the same words for all usual mistakes. `pem` is the content of the file. */
static int refuse_key(struct err *e, const char *path, const char *pem, int code)
{
    if (strstr(pem, "BEGIN ENCRYPTED") != NULL || strstr(pem, "4,ENCRYPTED") != NULL)
        return err_set(e, ERR_MALFORMED,
                       "%s: the key is encrypted; decrypt it with: openssl pkey -in %s -out NEW",
                       path, path);
    if (strstr(pem, "PRIVATE KEY-----") != NULL)
        return refuse(e, path, code);

    const char *found = "found no private key in PEM format";

    if (pem[0] == '\0')
        found = "the file is empty";
    else if (strstr(pem, "BEGIN CERTIFICATE-----") != NULL)
        found = "found a certificate rather than a key";
    return err_set(e, ERR_MALFORMED, "%s: %s; give the file with the private key", path, found);
}

static int read_chain(struct tls_set *s, const char *path, const gnutls_datum_t *pem,
                      struct certificates *chain, struct err *e)
{
    int rc = expiry_read_certificates(chain, pem);

    if (rc < 0 && strstr((const char *)pem->data, "BEGIN CERTIFICATE-----") == NULL &&
        strstr((const char *)pem->data, "PRIVATE KEY-----") != NULL)
        return err_set(e, ERR_MALFORMED,
                       "%s: found a key rather than a certificate; are the two files swapped?",
                       path);
    if (rc < 0)
        return refuse(e, path, rc);
    s->expiry[TLS_CERT] = expiry_of_chain(*chain);
    for (unsigned i = 0; i < chain->n; i++)
        if (!gnutls_x509_crt_check_key_purpose(chain->items[i], GNUTLS_KP_TLS_WWW_CLIENT, 0))
            s->lacks_client_auth = true;
    return 0;
}

static int read_identity(struct tls_set *s, const struct tls_conf *conf, struct certificates *chain,
                         struct err *e)
{
    gnutls_datum_t cert, key;
    int rc = set_read_file(conf->cert_file, &cert, e);

    if (rc < 0)
        return rc;
    rc = set_read_file(conf->key_file, &key, e);
    if (rc < 0)
        goto free_cert;
    rc = read_chain(s, conf->cert_file, &cert, chain, e);
    if (rc < 0)
        goto free_key;
    rc = gnutls_certificate_set_x509_key_mem2(s->credentials, &cert, &key, GNUTLS_X509_FMT_PEM,
                                              NULL, GNUTLS_PKCS_PLAIN);
    if (rc == GNUTLS_E_CERTIFICATE_KEY_MISMATCH)
        rc = err_set(e, ERR_MALFORMED, "tls: the key in %s does not match the certificate in %s",
                     conf->key_file, conf->cert_file);
    else if (rc < 0)
        rc = refuse_key(e, conf->key_file, (const char *)key.data, rc);
    else
        rc = 0;
    if (rc == 0) {
        keep_copy(s, TLS_CERT, conf->cert_file, &cert);
        keep_copy(s, TLS_KEY, conf->key_file, &key);
    }
free_key:
    gnutls_memset(key.data, 0, key.size);
    gnutls_free(key.data);
free_cert:
    gnutls_free(cert.data);
    return rc;
}

static int add_revoked(struct tls_set *s, gnutls_x509_trust_list_t list, const char *path,
                       struct err *e)
{
    gnutls_datum_t file;
    struct crl crl;
    int rc = set_read_file(path, &file, e);

    if (rc < 0)
        return rc;
    rc = crl_parse(&crl, path, &file, e);
    if (rc == 0)
        keep_copy(s, TLS_CRL, path, &file);
    gnutls_free(file.data);
    if (rc < 0)
        return rc;
    if (!crl_is_signed(&crl, list)) {
        crl_fini(&crl);
        return err_set(
            e, ERR_MALFORMED,
            "%s: a revocation list in it is not signed by a trusted certificate authority (CA)",
            path);
    }

    /* Without GNUTLS_TL_VERIFY_CRL, which refuses lists that should have been renewed. */
    int taken = gnutls_x509_trust_list_add_crls(list, crl.lists, crl.n, 0, 0);

    gnutls_free(crl.lists); /* what was in it belongs to the trust list now */
    return taken == (int)crl.n ? 0 : err_set(e, -ENOMEM, "tls: out of memory");
}

static int read_authorities(struct tls_set *s, const struct tls_conf *conf,
                            struct certificates chain, struct err *e)
{
    struct certificates authorities;
    gnutls_x509_trust_list_t list;
    gnutls_datum_t file;

    if (conf->ca_file[0] == '\0')
        return 0;

    int rc = set_read_file(conf->ca_file, &file, e);

    if (rc < 0)
        return rc;
    if (gnutls_x509_trust_list_init(&list, 0) < 0) {
        gnutls_free(file.data);
        return err_set(e, -ENOMEM, "tls: out of memory");
    }
    rc = expiry_read_certificates(&authorities, &file);
    s->expiry[TLS_CA] = expiry_of_authorities(authorities, chain);
    expiry_free_certificates(&authorities);
    if (rc >= 0)
        rc = gnutls_x509_trust_list_add_trust_mem(list, &file, NULL, GNUTLS_X509_FMT_PEM,
                                                  GNUTLS_TL_USE_IN_TLS, 0);
    if (rc > 0)
        keep_copy(s, TLS_CA, conf->ca_file, &file);
    gnutls_free(file.data);
    if (rc <= 0)
        rc = refuse(e, conf->ca_file, rc < 0 ? rc : GNUTLS_E_NO_CERTIFICATE_FOUND);
    else
        rc = conf->crl_file[0] != '\0' ? add_revoked(s, list, conf->crl_file, e) : 0;
    if (rc < 0) {
        gnutls_x509_trust_list_deinit(list, 1);
        return rc;
    }
    gnutls_certificate_set_trust_list(s->credentials, list, 0);
    s->has_authorities = true;
    return 0;
}

int set_read(struct tls_set **out, const struct tls_conf *conf, struct err *e)
{
    struct tls_set *s = mem_zalloc(sizeof(*s));

    atomic_init(&s->refs, 1);
    for (unsigned i = 0; i < TLS_FILES; i++)
        s->copies[i].fd = -1;
    if (gnutls_certificate_allocate_credentials(&s->credentials) < 0) {
        mem_free(s);
        return err_set(e, -ENOMEM, "tls: out of memory");
    }

    struct certificates chain = {0};
    int rc = read_identity(s, conf, &chain, e);

    if (rc == 0)
        rc = read_authorities(s, conf, chain, e);
    expiry_free_certificates(&chain);
    if (rc < 0) {
        set_unref(s);
        return rc;
    }
    *out = s;
    return 0;
}

void set_unref(struct tls_set *s)
{
    if (atomic_fetch_sub_explicit(&s->refs, 1, memory_order_acq_rel) > 1)
        return;
    gnutls_certificate_free_credentials(s->credentials);
    for (unsigned i = 0; i < TLS_FILES; i++) {
        if (s->copies[i].fd >= 0)
            close(s->copies[i].fd);
    }
    mem_free(s);
}
