#include "cli/init/certificates.h"

#include "base/certified_key.h"
#include "base/clock.h"

#include <stdio.h>

#define NAME_BYTES  32 /* of an authority of ours */
#define DAY_S       86400
#define BACKDATED_S DAY_S /* the clock of a new machine may be in the wrong time zone */

struct certificate_list {
    gnutls_x509_crt_t *items;
    unsigned n;
};

/* The helpers of this file return a code of GnuTLS, which this turns into ours. */
static int explain(int rc, const char *what, struct err *e)
{
    return rc < 0 ? err_set(e, ERR_MALFORMED, "%s: %s", what, gnutls_strerror(rc)) : 0;
}

static time_t now_s(void)
{
    return (time_t)(clock_wall_ns(&clock_system) / NS_PER_S);
}

static int list_open(struct certificate_list *list, const struct buf *text)
{
    gnutls_datum_t pem = {(unsigned char *)text->ptr, (unsigned)text->len};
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

static bool is_for_key(gnutls_x509_crt_t crt, const struct certified_key *id)
{
    unsigned char certified[CERTIFIED_KEY_ID_BYTES];
    size_t id_bytes = sizeof(certified);

    return gnutls_x509_crt_get_key_id(crt, 0, certified, &id_bytes) >= 0 &&
           memcmp(certified, id->key_id, CERTIFIED_KEY_ID_BYTES) == 0;
}

static int issue(struct certified_key *id, const struct certified_key *issuer, unsigned days,
                 struct buf *out)
{
    time_t start_s = now_s() - BACKDATED_S;
    time_t lasts_s = (time_t)days * DAY_S + BACKDATED_S;

    /* Apple counts the backdated day, too, and both the first and the last second. */
    if (days <= APPLE_DAYS_MAX && lasts_s >= (time_t)APPLE_DAYS_MAX * DAY_S)
        lasts_s = (time_t)APPLE_DAYS_MAX * DAY_S - 1;
    return certified_key_sign(id, issuer, start_s, start_s + lasts_s, out);
}

int certificates_make_key(struct buf *key, struct err *e)
{
    return explain(certified_key_generate(key), "make a key", e);
}

static void name_authority(const struct certified_key *id, char name[NAME_BYTES])
{
    snprintf(name, NAME_BYTES, "copse authority %02x%02x%02x%02x", id->key_id[0], id->key_id[1],
             id->key_id[2], id->key_id[3]);
}

int certificates_make_authority(struct authority *a, unsigned days, struct err *e)
{
    SCOPED(certified_key) id = {0};
    char name[NAME_BYTES];
    int rc = certified_key_open(&id, &a->key, NULL);

    name_authority(&id, name);
    rc = rc < 0 ? rc : certified_key_add_name(&id, GNUTLS_OID_X520_COMMON_NAME, name);
    rc = rc < 0 ? rc : gnutls_x509_crt_set_basic_constraints(id.certificate, 1, 0);
    if (rc >= 0)
        rc = gnutls_x509_crt_set_key_usage(id.certificate,
                                           GNUTLS_KEY_KEY_CERT_SIGN | GNUTLS_KEY_CRL_SIGN);
    rc = rc < 0 ? rc : issue(&id, &id, days, &a->certificate);
    return explain(rc, "make the certificate of the CA", e);
}

static int take_authority(struct authority *a, const struct certified_key *id,
                          gnutls_x509_crt_t crt)
{
    char ours[NAME_BYTES], name[NAME_BYTES];
    size_t len = sizeof(name);

    name_authority(id, ours);
    a->is_foreign =
        gnutls_x509_crt_get_dn_by_oid(crt, GNUTLS_OID_X520_COMMON_NAME, 0, 0, name, &len) < 0 ||
        strcmp(name, ours) != 0;
    a->days_left = (gnutls_x509_crt_get_expiration_time(crt) - now_s()) / DAY_S;
    return certified_key_export(crt, &a->certificate);
}

int certificates_find_authority(struct authority *a, const struct buf *trusted, struct err *e)
{
    SCOPED(certified_key) id = {0};
    struct certificate_list list = {0};
    unsigned i = 0;
    int rc = certified_key_open(&id, &a->key, NULL);

    rc = rc < 0 ? rc : list_open(&list, trusted);
    while (i < list.n && !is_for_key(list.items[i], &id))
        i++;
    if (rc >= 0)
        rc = i < list.n ? take_authority(a, &id, list.items[i]) : GNUTLS_E_CERTIFICATE_KEY_MISMATCH;
    list_close(&list);
    return explain(rc, "ca.pem and admin/ca-key.pem", e);
}

int certificates_keep_others(const struct authority *a, const struct buf *trusted, struct buf *out,
                             struct err *e)
{
    SCOPED(certified_key) id = {0};
    struct certificate_list list = {0};
    int rc = certified_key_open(&id, &a->key, NULL);

    rc = rc < 0 ? rc : list_open(&list, trusted);
    for (unsigned i = 0; i < list.n && rc >= 0; i++)
        if (!is_for_key(list.items[i], &id))
            rc = certified_key_export(list.items[i], out);
    list_close(&list);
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
static int add_hosts(struct certified_key *id, const char *hosts)
{
    struct span rest = span_of(hosts);
    int rc = 0;

    while (rest.len > 0 && rc >= 0) {
        struct span next = span_cut(&rest, ',');
        char host[MEMBER_HOST_BYTES + 1];

        snprintf(host, sizeof(host), "%.*s", (int)next.len, next.ptr);
        rc = certified_key_add_host(id, host);
    }
    return rc;
}

static int describe_member(struct certified_key *id, const struct planned_member *m)
{
    int rc = certified_key_add_name(id, GNUTLS_OID_X520_ORGANIZATIONAL_UNIT_NAME, m->name);

    rc = rc < 0 ? rc : certified_key_add_name(id, GNUTLS_OID_X520_COMMON_NAME, MEMBER_COMMON_NAME);
    rc = rc < 0 ? rc : certified_key_allow_tls(id, GNUTLS_KEY_DIGITAL_SIGNATURE);
    rc = rc < 0 ? rc : add_hosts(id, m->at.host);
    return rc < 0 ? rc : add_hosts(id, m->extra.text);
}

int certificates_sign(const struct authority *a, const struct planned_member *m,
                      const char *more_hosts, const struct buf *key, unsigned days,
                      struct buf *certificate, struct err *e)
{
    SCOPED(certified_key) issuer = {0}, id = {0};
    int rc = certified_key_open(&id, key, NULL);

    rc = rc < 0 ? rc : describe_member(&id, m);
    rc = rc < 0 ? rc : add_hosts(&id, more_hosts);
    if (explain(rc, "make a certificate", e) != 0)
        return err_wrap(e, "%s/key.pem", m->name);
    rc = certified_key_open(&issuer, &a->key, &a->certificate);
    rc = rc < 0 ? rc : issue(&id, &issuer, days, certificate);
    return explain(rc, "sign with admin/ca-key.pem", e);
}
