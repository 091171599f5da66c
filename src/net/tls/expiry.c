#include "net/tls/expiry.h"

#include "base/mem.h"

#include <string.h>

#define PATH_STEPS_MAX 16 /* CAs may have signed each other */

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
    if (other.soon_s < expiry->soon_s)
        expiry->soon_s = other.soon_s;
}

static int64_t end_of(gnutls_x509_crt_t crt)
{
    return gnutls_x509_crt_get_expiration_time(crt);
}

/* The one rule for "soon". Tools such as certbot renew when a third of the life is left, so a
 * quarter leaves them time. */
static int64_t soon_from(gnutls_x509_crt_t crt)
{
    int64_t quarter_s = (end_of(crt) - gnutls_x509_crt_get_activation_time(crt)) / 4;
    return end_of(crt) - (quarter_s < TLS_SOON_S ? quarter_s : TLS_SOON_S) + 1;
}

static void count(struct tls_expiry *expiry, gnutls_x509_crt_t crt, int64_t now_s)
{
    int64_t end_s = end_of(crt);
    tls_expiry_limit(expiry,
                     (struct tls_expiry){end_s, now_s >= soon_from(crt) ? end_s : TLS_NEVER});
}

struct tls_expiry expiry_of_all(struct certificates list, int64_t now_s)
{
    struct tls_expiry first = EXPIRY_NEVER;
    for (unsigned i = 0; i < list.n; i++)
        count(&first, list.items[i], now_s);
    return first;
}

int64_t expiry_next_change_s(struct certificates list, int64_t now_s)
{
    int64_t next_s = TLS_NEVER;
    for (unsigned i = 0; i < list.n; i++) {
        gnutls_x509_crt_t crt = list.items[i];
        int64_t times[] = {gnutls_x509_crt_get_activation_time(crt), soon_from(crt),
                           end_of(crt) + 1};
        for (size_t k = 0; k < CP_COUNT(times); k++)
            if (times[k] > now_s && times[k] < next_s)
                next_s = times[k];
    }
    return next_s;
}

bool expiry_is_root(gnutls_x509_crt_t crt)
{
    return gnutls_x509_crt_check_issuer(crt, crt) != 0;
}

typedef int name_reader(gnutls_x509_crt_t crt, gnutls_datum_t *name);

static bool is_same_name(name_reader *of_a, gnutls_x509_crt_t a, name_reader *of_b,
                         gnutls_x509_crt_t b)
{
    gnutls_datum_t x = {0}, y = {0};
    bool same = of_a(a, &x) == 0 && of_b(b, &y) == 0 && x.size == y.size &&
                memcmp(x.data, y.data, x.size) == 0;
    gnutls_free(x.data);
    gnutls_free(y.data);
    return same;
}

/* Checks the signature, because a new CA often has the name of the old one. The names come first,
 * because gnutls_x509_crt_check_issuer is slow when they differ. */
static bool has_signed(gnutls_x509_crt_t ca, gnutls_x509_crt_t crt)
{
    unsigned status;
    return is_same_name(gnutls_x509_crt_get_raw_issuer_dn, crt, gnutls_x509_crt_get_raw_dn, ca) &&
           gnutls_x509_crt_check_issuer(crt, ca) &&
           gnutls_x509_crt_verify(crt, &ca, 1, GNUTLS_VERIFY_DISABLE_TIME_CHECKS, &status) == 0 &&
           status == 0;
}

/* Returns the CA that expires last of those that have signed `crt`, or NULL. */
static gnutls_x509_crt_t find_issuer(struct certificates authorities, gnutls_x509_crt_t crt)
{
    gnutls_x509_crt_t last = NULL;
    for (unsigned i = 0; i < authorities.n; i++) {
        gnutls_x509_crt_t ca = authorities.items[i];
        if (has_signed(ca, crt) && (last == NULL || end_of(ca) > end_of(last)))
            last = ca;
    }
    return last;
}

/* Returns the next CA on the way from `ca` to its root, or NULL at the top. */
static gnutls_x509_crt_t step_up(struct certificates authorities, gnutls_x509_crt_t ca)
{
    return expiry_is_root(ca) ? NULL : find_issuer(authorities, ca);
}

struct expiry_path expiry_find_path(struct certificates chain, struct certificates authorities)
{
    struct expiry_path best = {.chain = chain};
    int64_t best_s = INT64_MIN, intermediates_s = TLS_NEVER;
    for (unsigned i = 0; i < chain.n; i++) {
        if (i > 0 && end_of(chain.items[i]) < intermediates_s)
            intermediates_s = end_of(chain.items[i]);
        gnutls_x509_crt_t ca = find_issuer(authorities, chain.items[i]);
        if (ca == NULL)
            continue;
        int64_t end_s = end_of(ca) < intermediates_s ? end_of(ca) : intermediates_s;
        if (end_s > best_s) {
            best = (struct expiry_path){{chain.items, i + 1}, ca};
            best_s = end_s;
        }
    }
    return best;
}

struct tls_expiry expiry_of_nearest_ca(struct certificates chain, struct certificates authorities,
                                       int64_t now_s)
{
    for (unsigned i = 0; i < chain.n; i++) {
        gnutls_x509_crt_t ca = find_issuer(authorities, chain.items[i]);
        if (ca != NULL)
            return expiry_of_all((struct certificates){&ca, 1}, now_s);
    }
    return EXPIRY_NEVER;
}

static gnutls_x509_crt_t find_top(struct certificates authorities, gnutls_x509_crt_t ca)
{
    gnutls_x509_crt_t above;
    for (unsigned i = 0; i < PATH_STEPS_MAX && (above = step_up(authorities, ca)) != NULL; i++)
        ca = above;
    return ca;
}

/* Where a CA stands in its file. It is found once for each, because that verifies signatures. */
struct place {
    gnutls_x509_crt_t top;
    bool has_root; /* `top` is one */
    bool is_issuing;
};

/* If the file lacks their root, only its name is known. */
static bool have_same_root(const struct place *a, const struct place *b)
{
    if (a->has_root || b->has_root)
        return a->top == b->top;
    return is_same_name(gnutls_x509_crt_get_raw_issuer_dn, a->top,
                        gnutls_x509_crt_get_raw_issuer_dn, b->top);
}

/* Neither a root, nor a CA between the root and another CA of the file. */
static bool is_issuing(struct certificates authorities, gnutls_x509_crt_t ca)
{
    if (expiry_is_root(ca))
        return false;
    for (unsigned i = 0; i < authorities.n; i++)
        if (has_signed(ca, authorities.items[i]))
            return false;
    return true;
}

/* Returns one for each CA. The caller frees them. */
static struct place *find_places(struct certificates authorities)
{
    struct place *places = mem_zalloc(authorities.n * sizeof(*places));
    for (unsigned i = 0; i < authorities.n; i++) {
        gnutls_x509_crt_t ca = authorities.items[i], top = find_top(authorities, ca);
        places[i] = (struct place){top, expiry_is_root(top), is_issuing(authorities, ca)};
    }
    return places;
}

/* Returns true if `list` has a later certificate for the name and key of `ca`. */
static bool is_renewed_in(struct certificates list, gnutls_x509_crt_t ca)
{
    unsigned char a[64], b[64];
    for (unsigned i = 0; i < list.n; i++) {
        size_t a_bytes = sizeof(a), b_bytes = sizeof(b);
        if (end_of(list.items[i]) > end_of(ca) &&
            is_same_name(gnutls_x509_crt_get_raw_dn, ca, gnutls_x509_crt_get_raw_dn,
                         list.items[i]) &&
            gnutls_x509_crt_get_key_id(ca, 0, a, &a_bytes) == 0 &&
            gnutls_x509_crt_get_key_id(list.items[i], 0, b, &b_bytes) == 0 &&
            memcmp(a, b, a_bytes) == 0)
            return true;
    }
    return false;
}

/* Any later CA succeeds a root, because nothing shows whether a root issues certificates itself. */
static bool has_successor(struct certificates authorities, const struct place *places, unsigned at)
{
    gnutls_x509_crt_t ca = authorities.items[at];
    bool is_root = expiry_is_root(ca);
    for (unsigned i = 0; i < authorities.n; i++) {
        gnutls_x509_crt_t other = authorities.items[i];
        if (end_of(other) > end_of(ca) &&
            (is_root || (places[i].is_issuing && have_same_root(&places[at], &places[i]))))
            return true;
    }
    return is_renewed_in(authorities, ca);
}

static void count_up_to_root(struct tls_expiry *expiry, struct certificates authorities,
                             gnutls_x509_crt_t ca, int64_t now_s)
{
    for (unsigned i = 0; ca != NULL && i < PATH_STEPS_MAX; i++, ca = step_up(authorities, ca))
        count(expiry, ca, now_s);
}

struct tls_expiry expiry_of_authorities(struct certificates authorities, struct expiry_path own,
                                        int64_t now_s)
{
    struct tls_expiry first = EXPIRY_NEVER;
    if (authorities.n == 0)
        return first;

    struct place *places = find_places(authorities);
    count_up_to_root(&first, authorities, own.anchor, now_s);
    for (unsigned i = 0; i < authorities.n; i++) {
        gnutls_x509_crt_t ca = authorities.items[i];
        if (!has_successor(authorities, places, i) &&
            !(own.anchor != NULL && is_renewed_in(own.chain, ca)))
            count_up_to_root(&first, authorities, ca, now_s);
    }
    mem_free(places);
    return first;
}
