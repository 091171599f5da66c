#include "base/certified_key.h"

#include "base/hash.h"

#include <arpa/inet.h>
#include <string.h>

#define SERIAL_BYTES     16
#define FOREIGN_ID_BYTES 64

int certified_key_generate(struct buf *key)
{
    gnutls_x509_privkey_t made = NULL;
    gnutls_datum_t pem;
    unsigned curve = GNUTLS_CURVE_TO_BITS(GNUTLS_ECC_CURVE_SECP256R1);
    int rc = gnutls_x509_privkey_init(&made);

    rc = rc < 0 ? rc : gnutls_x509_privkey_generate(made, GNUTLS_PK_ECDSA, curve, 0);
    rc = rc < 0 ? rc : gnutls_x509_privkey_export2(made, GNUTLS_X509_FMT_PEM, &pem);
    if (rc >= 0) {
        buf_add(key, pem.data, pem.size);
        gnutls_memset(pem.data, 0, pem.size);
        gnutls_free(pem.data);
    }
    gnutls_x509_privkey_deinit(made);
    return rc;
}

int certified_key_open(struct certified_key *k, const struct buf *key,
                       const struct buf *certificate)
{
    gnutls_datum_t pem = {(unsigned char *)key->ptr, (unsigned)key->len};
    size_t id_bytes = sizeof(k->key_id);
    int rc = gnutls_x509_privkey_init(&k->key);

    rc = rc < 0 ? rc : gnutls_x509_crt_init(&k->certificate);
    rc = rc < 0 ? rc : gnutls_x509_privkey_import(k->key, &pem, GNUTLS_X509_FMT_PEM);
    rc = rc < 0 ? rc : gnutls_x509_privkey_get_key_id(k->key, 0, k->key_id, &id_bytes);
    if (rc < 0 || certificate == NULL)
        return rc;
    pem = (gnutls_datum_t){(unsigned char *)certificate->ptr, (unsigned)certificate->len};
    return gnutls_x509_crt_import(k->certificate, &pem, GNUTLS_X509_FMT_PEM);
}

void certified_key_fini(struct certified_key *k)
{
    gnutls_x509_privkey_deinit(k->key);
    gnutls_x509_crt_deinit(k->certificate);
}

int certified_key_add_name(struct certified_key *k, const char *oid, const char *name)
{
    return gnutls_x509_crt_set_dn_by_oid(k->certificate, oid, 0, name, (unsigned)strlen(name));
}

int certified_key_add_host(struct certified_key *k, const char *host)
{
    unsigned char address[sizeof(struct in6_addr)];
    bool is_v6 = strchr(host, ':') != NULL;
    unsigned address_bytes = is_v6 ? sizeof(struct in6_addr) : sizeof(struct in_addr);

    if (inet_pton(is_v6 ? AF_INET6 : AF_INET, host, address) == 1)
        return gnutls_x509_crt_set_subject_alt_name(k->certificate, GNUTLS_SAN_IPADDRESS, address,
                                                    address_bytes, GNUTLS_FSAN_APPEND);
    return gnutls_x509_crt_set_subject_alt_name(k->certificate, GNUTLS_SAN_DNSNAME, host,
                                                (unsigned)strlen(host), GNUTLS_FSAN_APPEND);
}

int certified_key_allow_tls(struct certified_key *k, unsigned usage)
{
    gnutls_x509_crt_t crt = k->certificate;
    int rc = gnutls_x509_crt_set_basic_constraints(crt, 0, -1);

    rc = rc < 0 ? rc : gnutls_x509_crt_set_key_usage(crt, usage);
    rc = rc < 0 ? rc : gnutls_x509_crt_set_key_purpose_oid(crt, GNUTLS_KP_TLS_WWW_SERVER, 0);
    return rc < 0 ? rc : gnutls_x509_crt_set_key_purpose_oid(crt, GNUTLS_KP_TLS_WWW_CLIENT, 0);
}

/* Clients find the issuer by this id. A foreign authority may have computed it in another way than
 * GnuTLS does, or have none. */
static int name_issuer(gnutls_x509_crt_t crt, gnutls_x509_crt_t issuer)
{
    unsigned char id[FOREIGN_ID_BYTES];
    size_t id_bytes = sizeof(id);
    int rc = gnutls_x509_crt_get_subject_key_id(issuer, id, &id_bytes, NULL);

    if (rc == GNUTLS_E_REQUESTED_DATA_NOT_AVAILABLE)
        return 0;
    return rc < 0 ? rc : gnutls_x509_crt_set_authority_key_id(crt, id, id_bytes);
}

int certified_key_sign(struct certified_key *k, const struct certified_key *issuer, time_t start_s,
                       time_t end_s, struct buf *out)
{
    gnutls_x509_crt_t crt = k->certificate;
    unsigned char serial[SERIAL_BYTES];

    rand_bytes(serial, sizeof(serial));
    serial[0] = (serial[0] & 0x7f) | 1; /* positive, and without a leading zero */

    int rc = gnutls_x509_crt_set_version(crt, 3);

    rc = rc < 0 ? rc : gnutls_x509_crt_set_serial(crt, serial, sizeof(serial));
    rc = rc < 0 ? rc : gnutls_x509_crt_set_activation_time(crt, start_s);
    rc = rc < 0 ? rc : gnutls_x509_crt_set_expiration_time(crt, end_s);
    rc = rc < 0 ? rc : gnutls_x509_crt_set_key(crt, k->key);
    rc = rc < 0 ? rc : gnutls_x509_crt_set_subject_key_id(crt, k->key_id, sizeof(k->key_id));
    rc = rc < 0 ? rc : name_issuer(crt, issuer->certificate);
    if (rc >= 0) /* GnuTLS chooses the hash, because keys such as Ed25519 allow only one */
        rc = gnutls_x509_crt_sign2(crt, issuer->certificate, issuer->key, GNUTLS_DIG_UNKNOWN, 0);
    return rc < 0 ? rc : certified_key_export(crt, out);
}

int certified_key_export(gnutls_x509_crt_t certificate, struct buf *out)
{
    gnutls_datum_t pem;
    int rc = gnutls_x509_crt_export2(certificate, GNUTLS_X509_FMT_PEM, &pem);

    if (rc < 0)
        return rc;
    if (out->len == 0 || memmem(out->ptr, out->len, pem.data, pem.size) == NULL)
        buf_add(out, pem.data, pem.size);
    gnutls_free(pem.data);
    return 0;
}
