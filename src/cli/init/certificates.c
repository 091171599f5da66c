#include "cli/init/certificates.h"

#include "base/clock.h"
#include "base/hash.h"

#include <gnutls/x509.h>
#include <stdio.h>

#define SERIAL_BYTES 16
#define KEY_ID_BYTES 20
#define DAY_S        86400
#define BACKDATED_S  DAY_S /* the clock of a new machine may be in the wrong time zone */

/* A key and its certificate. Functions that take one return a code of GnuTLS. */
struct identity {
    gnutls_x509_privkey_t key;
    gnutls_x509_crt_t certificate;
    unsigned char key_id[KEY_ID_BYTES];
};

static gnutls_datum_t datum_of(const struct buf *b)
{
    return (gnutls_datum_t){.data = (unsigned char *)b->ptr, .size = (unsigned)b->len};
}

static void take_datum(struct buf *out, gnutls_datum_t *pem)
{
    buf_add(out, pem->data, pem->size);
    gnutls_free(pem->data);
}

static int explain(int rc, const char *what, struct err *e)
{
    return rc < 0 ? err_set(e, ERR_MALFORMED, "%s: %s", what, gnutls_strerror(rc)) : 0;
}

static time_t now_s(void)
{
    return (time_t)(clock_wall_ns(&clock_system) / NS_PER_S);
}

/* With `certificate` NULL, it gets an empty one. */
static int identity_open(struct identity *id, const struct buf *key, const struct buf *certificate)
{
    gnutls_datum_t pem = datum_of(key);
    size_t id_bytes = sizeof(id->key_id);
    int rc = gnutls_x509_privkey_init(&id->key);

    rc = rc < 0 ? rc : gnutls_x509_crt_init(&id->certificate);
    rc = rc < 0 ? rc : gnutls_x509_privkey_import(id->key, &pem, GNUTLS_X509_FMT_PEM);
    rc = rc < 0 ? rc : gnutls_x509_privkey_get_key_id(id->key, 0, id->key_id, &id_bytes);
    if (rc < 0 || certificate == NULL)
        return rc;
    pem = datum_of(certificate);
    return gnutls_x509_crt_import(id->certificate, &pem, GNUTLS_X509_FMT_PEM);
}

static void identity_close(struct identity *id)
{
    gnutls_x509_privkey_deinit(id->key);
    gnutls_x509_crt_deinit(id->certificate);
}

static int add_name(struct identity *id, const char *oid, const char *name)
{
    return gnutls_x509_crt_set_dn_by_oid(id->certificate, oid, 0, name, (unsigned)strlen(name));
}

/* Adds what all certificates have, and signs. */
static int issue(struct identity *id, const struct identity *issuer, unsigned days, struct buf *out)
{
    gnutls_x509_crt_t crt = id->certificate;
    gnutls_datum_t pem;
    unsigned char serial[SERIAL_BYTES];

    rand_bytes(serial, sizeof(serial));
    serial[0] = (serial[0] & 0x7f) | 1; /* positive, and without a leading zero */

    int rc = gnutls_x509_crt_set_version(crt, 3);

    rc = rc < 0 ? rc : gnutls_x509_crt_set_serial(crt, serial, sizeof(serial));
    rc = rc < 0 ? rc : gnutls_x509_crt_set_activation_time(crt, now_s() - BACKDATED_S);
    rc = rc < 0 ? rc : gnutls_x509_crt_set_expiration_time(crt, now_s() + (time_t)days * DAY_S);
    rc = rc < 0 ? rc : gnutls_x509_crt_set_key(crt, id->key);
    rc = rc < 0 ? rc : gnutls_x509_crt_set_subject_key_id(crt, id->key_id, KEY_ID_BYTES);
    rc = rc < 0 ? rc : gnutls_x509_crt_set_authority_key_id(crt, issuer->key_id, KEY_ID_BYTES);
    if (rc >= 0)
        rc = gnutls_x509_crt_sign2(crt, issuer->certificate, issuer->key, GNUTLS_DIG_SHA256, 0);
    rc = rc < 0 ? rc : gnutls_x509_crt_export2(crt, GNUTLS_X509_FMT_PEM, &pem);
    if (rc >= 0)
        take_datum(out, &pem);
    return rc;
}

int certificates_make_key(struct buf *key, struct err *e)
{
    gnutls_x509_privkey_t made = NULL;
    gnutls_datum_t pem;
    unsigned curve = GNUTLS_CURVE_TO_BITS(GNUTLS_ECC_CURVE_SECP256R1);
    int rc = gnutls_x509_privkey_init(&made);

    rc = rc < 0 ? rc : gnutls_x509_privkey_generate(made, GNUTLS_PK_ECDSA, curve, 0);
    rc = rc < 0 ? rc : gnutls_x509_privkey_export2(made, GNUTLS_X509_FMT_PEM, &pem);
    if (rc >= 0)
        take_datum(key, &pem);
    gnutls_x509_privkey_deinit(made);
    return explain(rc, "make a key", e);
}

int certificates_make_authority(struct authority *a, unsigned days, struct err *e)
{
    struct identity id = {0};
    char name[32];
    int rc = identity_open(&id, &a->key, NULL);

    snprintf(name, sizeof(name), "copse authority %02x%02x%02x%02x", id.key_id[0], id.key_id[1],
             id.key_id[2], id.key_id[3]);
    rc = rc < 0 ? rc : add_name(&id, GNUTLS_OID_X520_COMMON_NAME, name);
    rc = rc < 0 ? rc : gnutls_x509_crt_set_basic_constraints(id.certificate, 1, 0);
    if (rc >= 0)
        rc = gnutls_x509_crt_set_key_usage(id.certificate,
                                           GNUTLS_KEY_KEY_CERT_SIGN | GNUTLS_KEY_CRL_SIGN);
    rc = rc < 0 ? rc : issue(&id, &id, days, &a->certificate);
    identity_close(&id);
    return explain(rc, "make the certificate of the authority", e);
}

int certificates_check_authority(const struct authority *a, int64_t *days_left, struct err *e)
{
    struct identity id = {0};
    unsigned char certified[KEY_ID_BYTES];
    size_t id_bytes = sizeof(certified);
    int rc = identity_open(&id, &a->key, &a->certificate);

    rc = rc < 0 ? rc : gnutls_x509_crt_get_key_id(id.certificate, 0, certified, &id_bytes);
    if (rc >= 0 && memcmp(certified, id.key_id, KEY_ID_BYTES) != 0)
        rc = GNUTLS_E_CERTIFICATE_KEY_MISMATCH;
    if (rc >= 0)
        *days_left = (gnutls_x509_crt_get_expiration_time(id.certificate) - now_s()) / DAY_S;
    identity_close(&id);
    return explain(rc, "ca.pem and admin/ca-key.pem", e);
}

static int describe_member(struct identity *id, const struct planned_member *m)
{
    gnutls_x509_crt_t crt = id->certificate;
    int rc = add_name(id, GNUTLS_OID_X520_ORGANIZATIONAL_UNIT_NAME, m->name);

    rc = rc < 0 ? rc : add_name(id, GNUTLS_OID_X520_COMMON_NAME, MEMBER_COMMON_NAME);
    rc = rc < 0 ? rc : gnutls_x509_crt_set_basic_constraints(crt, 0, -1);
    rc = rc < 0 ? rc : gnutls_x509_crt_set_key_usage(crt, GNUTLS_KEY_DIGITAL_SIGNATURE);
    rc = rc < 0 ? rc : gnutls_x509_crt_set_key_purpose_oid(crt, GNUTLS_KP_TLS_WWW_SERVER, 0);
    rc = rc < 0 ? rc : gnutls_x509_crt_set_key_purpose_oid(crt, GNUTLS_KP_TLS_WWW_CLIENT, 0);
    if (rc < 0)
        return rc;
    if (m->address_bytes > 0)
        return gnutls_x509_crt_set_subject_alt_name(crt, GNUTLS_SAN_IPADDRESS, m->address,
                                                    (unsigned)m->address_bytes, GNUTLS_FSAN_SET);
    return gnutls_x509_crt_set_subject_alt_name(crt, GNUTLS_SAN_DNSNAME, m->host,
                                                (unsigned)strlen(m->host), GNUTLS_FSAN_SET);
}

int certificates_sign(const struct authority *a, const struct planned_member *m,
                      const struct buf *key, unsigned days, struct buf *certificate, struct err *e)
{
    struct identity issuer = {0}, id = {0};
    int rc = identity_open(&issuer, &a->key, &a->certificate);

    rc = rc < 0 ? rc : identity_open(&id, key, NULL);
    rc = rc < 0 ? rc : describe_member(&id, m);
    rc = rc < 0 ? rc : issue(&id, &issuer, days, certificate);
    identity_close(&id);
    identity_close(&issuer);
    return explain(rc, "make a certificate", e) == 0 ? 0 : err_wrap(e, "%s/key.pem", m->name);
}
