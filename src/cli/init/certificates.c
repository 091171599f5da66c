#include "cli/init/certificates.h"

#include "base/clock.h"
#include "base/hash.h"

#include <arpa/inet.h>
#include <gnutls/x509.h>
#include <stdio.h>

#define SERIAL_BYTES     16
#define KEY_ID_BYTES     20
#define FOREIGN_ID_BYTES 64
#define NAME_BYTES       32 /* of an authority of ours */
#define DAY_S            86400
#define BACKDATED_S      DAY_S /* the clock of a new machine may be in the wrong time zone */

/* A key and its certificate. Functions that take one return a code of GnuTLS. */
struct identity {
    gnutls_x509_privkey_t key;
    gnutls_x509_crt_t certificate;
    unsigned char key_id[KEY_ID_BYTES];
};

struct certificate_list {
    gnutls_x509_crt_t *items;
    unsigned n;
};

static gnutls_datum_t datum_of(const struct buf *b)
{
    return (gnutls_datum_t){.data = (unsigned char *)b->ptr, .size = (unsigned)b->len};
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

static int list_open(struct certificate_list *list, const struct buf *text)
{
    gnutls_datum_t pem = datum_of(text);
    int rc = gnutls_x509_crt_list_import2(&list->items, &list->n, &pem, GNUTLS_X509_FMT_PEM, 0);

    if (rc < 0)
        *list = (struct certificate_list){0};
    return rc;
}

static void list_close(struct certificate_list *list)
{
    for (unsigned i = 0; i < list->n; i++)
        gnutls_x509_crt_deinit(list->items[i]);
    gnutls_free(list->items);
}

static bool is_for_key(gnutls_x509_crt_t crt, const struct identity *id)
{
    unsigned char certified[KEY_ID_BYTES];
    size_t id_bytes = sizeof(certified);

    return gnutls_x509_crt_get_key_id(crt, 0, certified, &id_bytes) >= 0 &&
           memcmp(certified, id->key_id, KEY_ID_BYTES) == 0;
}

/* Appends nothing if `out` has it already. */
static int add_certificate(struct buf *out, gnutls_x509_crt_t crt)
{
    gnutls_datum_t pem;
    int rc = gnutls_x509_crt_export2(crt, GNUTLS_X509_FMT_PEM, &pem);

    if (rc < 0)
        return rc;
    if (out->len == 0 || memmem(out->ptr, out->len, pem.data, pem.size) == NULL)
        buf_add(out, pem.data, pem.size);
    gnutls_free(pem.data);
    return 0;
}

static int add_name(struct identity *id, const char *oid, const char *name)
{
    return gnutls_x509_crt_set_dn_by_oid(id->certificate, oid, 0, name, (unsigned)strlen(name));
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

/* Adds what all certificates have, and signs. */
static int issue(struct identity *id, const struct identity *issuer, unsigned days, struct buf *out)
{
    gnutls_x509_crt_t crt = id->certificate;
    unsigned char serial[SERIAL_BYTES];
    time_t start_s = now_s() - BACKDATED_S;
    time_t lasts_s = (time_t)days * DAY_S + BACKDATED_S;

    /* Apple counts the backdated day, too, and both the first and the last second. */
    if (days <= APPLE_DAYS_MAX && lasts_s >= (time_t)APPLE_DAYS_MAX * DAY_S)
        lasts_s = (time_t)APPLE_DAYS_MAX * DAY_S - 1;
    rand_bytes(serial, sizeof(serial));
    serial[0] = (serial[0] & 0x7f) | 1; /* positive, and without a leading zero */

    int rc = gnutls_x509_crt_set_version(crt, 3);

    rc = rc < 0 ? rc : gnutls_x509_crt_set_serial(crt, serial, sizeof(serial));
    rc = rc < 0 ? rc : gnutls_x509_crt_set_activation_time(crt, start_s);
    rc = rc < 0 ? rc : gnutls_x509_crt_set_expiration_time(crt, start_s + lasts_s);
    rc = rc < 0 ? rc : gnutls_x509_crt_set_key(crt, id->key);
    rc = rc < 0 ? rc : gnutls_x509_crt_set_subject_key_id(crt, id->key_id, KEY_ID_BYTES);
    rc = rc < 0 ? rc : name_issuer(crt, issuer->certificate);
    if (rc >= 0)
        rc = gnutls_x509_crt_sign2(crt, issuer->certificate, issuer->key, GNUTLS_DIG_SHA256, 0);
    return rc < 0 ? rc : add_certificate(out, crt);
}

int certificates_make_key(struct buf *key, struct err *e)
{
    gnutls_x509_privkey_t made = NULL;
    gnutls_datum_t pem;
    unsigned curve = GNUTLS_CURVE_TO_BITS(GNUTLS_ECC_CURVE_SECP256R1);
    int rc = gnutls_x509_privkey_init(&made);

    rc = rc < 0 ? rc : gnutls_x509_privkey_generate(made, GNUTLS_PK_ECDSA, curve, 0);
    rc = rc < 0 ? rc : gnutls_x509_privkey_export2(made, GNUTLS_X509_FMT_PEM, &pem);
    if (rc >= 0) {
        buf_add(key, pem.data, pem.size);
        gnutls_free(pem.data);
    }
    gnutls_x509_privkey_deinit(made);
    return explain(rc, "make a key", e);
}

static void name_authority(const struct identity *id, char name[NAME_BYTES])
{
    snprintf(name, NAME_BYTES, "copse authority %02x%02x%02x%02x", id->key_id[0], id->key_id[1],
             id->key_id[2], id->key_id[3]);
}

int certificates_make_authority(struct authority *a, unsigned days, struct err *e)
{
    struct identity id = {0};
    char name[NAME_BYTES];
    int rc = identity_open(&id, &a->key, NULL);

    name_authority(&id, name);
    rc = rc < 0 ? rc : add_name(&id, GNUTLS_OID_X520_COMMON_NAME, name);
    rc = rc < 0 ? rc : gnutls_x509_crt_set_basic_constraints(id.certificate, 1, 0);
    if (rc >= 0)
        rc = gnutls_x509_crt_set_key_usage(id.certificate,
                                           GNUTLS_KEY_KEY_CERT_SIGN | GNUTLS_KEY_CRL_SIGN);
    rc = rc < 0 ? rc : issue(&id, &id, days, &a->certificate);
    identity_close(&id);
    return explain(rc, "make the certificate of the CA", e);
}

static int take_authority(struct authority *a, const struct identity *id, gnutls_x509_crt_t crt)
{
    char ours[NAME_BYTES], name[NAME_BYTES];
    size_t len = sizeof(name);

    name_authority(id, ours);
    a->is_foreign =
        gnutls_x509_crt_get_dn_by_oid(crt, GNUTLS_OID_X520_COMMON_NAME, 0, 0, name, &len) < 0 ||
        strcmp(name, ours) != 0;
    a->days_left = (gnutls_x509_crt_get_expiration_time(crt) - now_s()) / DAY_S;
    return add_certificate(&a->certificate, crt);
}

int certificates_find_authority(struct authority *a, const struct buf *trusted, struct err *e)
{
    struct identity id = {0};
    struct certificate_list list = {0};
    unsigned i = 0;
    int rc = identity_open(&id, &a->key, NULL);

    rc = rc < 0 ? rc : list_open(&list, trusted);
    while (i < list.n && !is_for_key(list.items[i], &id))
        i++;
    if (rc >= 0)
        rc = i < list.n ? take_authority(a, &id, list.items[i]) : GNUTLS_E_CERTIFICATE_KEY_MISMATCH;
    list_close(&list);
    identity_close(&id);
    return explain(rc, "ca.pem and admin/ca-key.pem", e);
}

int certificates_keep_others(const struct authority *a, const struct buf *trusted, struct buf *out,
                             struct err *e)
{
    struct identity id = {0};
    struct certificate_list list = {0};
    int rc = identity_open(&id, &a->key, NULL);

    rc = rc < 0 ? rc : list_open(&list, trusted);
    for (unsigned i = 0; i < list.n && rc >= 0; i++)
        if (!is_for_key(list.items[i], &id))
            rc = add_certificate(out, list.items[i]);
    list_close(&list);
    identity_close(&id);
    return explain(rc, "read its certificates", e);
}

unsigned certificates_days(const struct buf *certificate)
{
    struct certificate_list list;
    time_t lasts_s = 0;

    if (list_open(&list, certificate) >= 0 && list.n > 0)
        lasts_s = gnutls_x509_crt_get_expiration_time(list.items[0]) -
                  gnutls_x509_crt_get_activation_time(list.items[0]) - BACKDATED_S;
    list_close(&list);
    return lasts_s > 0 ? (unsigned)((lasts_s + DAY_S / 2) / DAY_S) : 0;
}

/* `hosts` is comma-separated. */
static int add_hosts(gnutls_x509_crt_t crt, const char *hosts)
{
    struct span rest = span_of(hosts);
    int rc = 0;

    while (rest.len > 0 && rc >= 0) {
        struct span next = span_cut(&rest, ',');
        char host[MEMBER_HOST_BYTES + 1];
        unsigned char address[sizeof(struct in6_addr)];

        snprintf(host, sizeof(host), "%.*s", (int)next.len, next.ptr);

        bool is_v6 = strchr(host, ':') != NULL;
        unsigned address_bytes = is_v6 ? sizeof(struct in6_addr) : sizeof(struct in_addr);

        if (inet_pton(is_v6 ? AF_INET6 : AF_INET, host, address) == 1)
            rc = gnutls_x509_crt_set_subject_alt_name(crt, GNUTLS_SAN_IPADDRESS, address,
                                                      address_bytes, GNUTLS_FSAN_APPEND);
        else
            rc = gnutls_x509_crt_set_subject_alt_name(crt, GNUTLS_SAN_DNSNAME, host,
                                                      (unsigned)next.len, GNUTLS_FSAN_APPEND);
    }
    return rc;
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
    rc = rc < 0 ? rc : add_hosts(crt, m->at.host);
    return rc < 0 ? rc : add_hosts(crt, m->extra.text);
}

int certificates_sign(const struct authority *a, const struct planned_member *m,
                      const char *more_hosts, const struct buf *key, unsigned days,
                      struct buf *certificate, struct err *e)
{
    struct identity issuer = {0}, id = {0};
    int rc = identity_open(&issuer, &a->key, &a->certificate);

    rc = rc < 0 ? rc : identity_open(&id, key, NULL);
    rc = rc < 0 ? rc : describe_member(&id, m);
    rc = rc < 0 ? rc : add_hosts(id.certificate, more_hosts);
    rc = rc < 0 ? rc : issue(&id, &issuer, days, certificate);
    identity_close(&id);
    identity_close(&issuer);
    return explain(rc, "make a certificate", e) == 0 ? 0 : err_wrap(e, "%s/key.pem", m->name);
}
