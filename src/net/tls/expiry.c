#include "net/tls/expiry.h"

#define RENEWAL_S (TLS_RENEWAL_DAYS * INT64_C(86400))

static const struct tls_expiry never = {.end_s = INT64_MAX, .due_s = INT64_MAX};

int expiry_read_certificates(struct certificates *out, const gnutls_datum_t *pem)
{
    int rc = gnutls_x509_crt_list_import2(&out->items, &out->n, pem, GNUTLS_X509_FMT_PEM, 0);
    if (rc < 0)
        *out = (struct certificates){0};
    return rc;
}

void expiry_free_certificates(struct certificates *list)
{
    for (unsigned i = 0; i < list->n; i++)
        gnutls_x509_crt_deinit(list->items[i]);
    gnutls_free(list->items);
}

void tls_expiry_limit(struct tls_expiry *expiry, struct tls_expiry other)
{
    if (other.end_s < expiry->end_s)
        expiry->end_s = other.end_s;
    if (other.due_s < expiry->due_s)
        expiry->due_s = other.due_s;
}

static struct tls_expiry expiry_of(gnutls_x509_crt_t crt)
{
    int64_t end_s = gnutls_x509_crt_get_expiration_time(crt);
    int64_t third_s = (end_s - gnutls_x509_crt_get_activation_time(crt)) / 3;
    return (struct tls_expiry){.end_s = end_s,
                               .due_s = end_s - (third_s < RENEWAL_S ? third_s : RENEWAL_S)};
}

struct tls_expiry expiry_of_chain(struct certificates chain)
{
    struct tls_expiry first = never;
    for (unsigned i = 0; i < chain.n; i++)
        tls_expiry_limit(&first, expiry_of(chain.items[i]));
    return first;
}

/* Checks the signature, because a new CA often has the name of the old one. */
static bool has_signed(gnutls_x509_crt_t ca, gnutls_x509_crt_t crt)
{
    unsigned status;
    return gnutls_x509_crt_verify(crt, &ca, 1, GNUTLS_VERIFY_DISABLE_TIME_CHECKS, &status) == 0 &&
           status == 0;
}

/* Returns the CA that expires last of those that have signed `crt`, or of all if `crt` is NULL.
 * There are several if a CA was renewed with the same key. Returns NULL if there is none. */
static gnutls_x509_crt_t find_last(struct certificates authorities, gnutls_x509_crt_t crt)
{
    gnutls_x509_crt_t last = NULL;
    for (unsigned i = 0; i < authorities.n; i++) {
        gnutls_x509_crt_t ca = authorities.items[i];
        if (ca != crt && (crt == NULL || has_signed(ca, crt)) &&
            (last == NULL || expiry_of(ca).end_s > expiry_of(last).end_s))
            last = ca;
    }
    return last;
}

struct tls_expiry expiry_of_authorities(struct certificates authorities, struct certificates chain)
{
    gnutls_x509_crt_t ca = NULL;
    for (unsigned i = 0; ca == NULL && i < chain.n; i++)
        ca = find_last(authorities, chain.items[i]);
    if (ca == NULL)
        ca = find_last(authorities, NULL);

    /* Go up to the root. The steps are counted, because CAs may have signed each other. */
    struct tls_expiry first = never;
    for (unsigned steps = 0; ca != NULL && steps < authorities.n; steps++) {
        tls_expiry_limit(&first, expiry_of(ca));
        ca = gnutls_x509_crt_check_issuer(ca, ca) ? NULL : find_last(authorities, ca);
    }
    return first;
}
