#include "server/serve/secure.h"

#include "base/buf.h"
#include "base/log.h"
#include "base/mem.h"
#include "storage/disk/advice.h"
#include "storage/disk/datadir.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

static bool has_https(const struct url_list *list)
{
    for (unsigned i = 0; i < list->n; i++)
        if (list->tls[i])
            return true;
    return false;
}

/* A certificate that others may have pinned is never replaced while it works. Peers pin one by
 * having it in their CA file. */
static bool renews_itself(const struct options *o, bool for_peers)
{
    return for_peers && o->peer_tls.ca_file[0] == '\0';
}

/* For the hosts that are listened on, and for who connects from this machine. */
static int make_certificate(const char *dir, const struct options *o, const struct url_list *urls,
                            struct err *e)
{
    char own[256];
    const char *hosts[OPTIONS_URLS + 3] = {"localhost", "127.0.0.1"};
    unsigned n = 2;
    if (gethostname(own, sizeof(own)) == 0 && memchr(own, '\0', sizeof(own)) != NULL)
        hosts[n++] = own;
    for (unsigned i = 0; i < urls->n; i++)
        if (urls->tls[i])
            hosts[n++] = urls->host[i];
    if (datadir_make(dir, e) != 0) {
        disk_advise(e);
        return options_blame_data_dir(o, e);
    }
    int rv = tls_self_signed(dir, hosts, n, o->self_signed_years, e);
    struct err why;
    /* The old certificate still works, so a full disk must not prevent the start. */
    if (rv == 0 && renews_itself(o, urls == &o->listen_peer) &&
        tls_self_renew(dir, hosts, n, o->self_signed_years, &why) != 0)
        log_warn("tls.not_renewed", LOG_S("error", why.text),
                 LOG_S("do", "correct that, and restart the member"));
    return rv;
}

/* DATA-DIR/fixtures/NAME/FILE. */
static char *fixture(const struct options *o, const char *name, const char *file)
{
    struct buf b = {0};
    buf_printf(&b, "%s/fixtures/%s%s%s", o->data_dir, name, file[0] != '\0' ? "/" : "", file);
    char *path = mem_strdup(buf_cstr(&b));
    buf_fini(&b);
    return path;
}

static int open_side(struct tls **out, const struct options *o, const struct options_tls *t,
                     const char *name, const char *cert, const char *key, struct err *e)
{
    struct tls_conf conf = {.side = name,
                            .cert_file = cert,
                            .key_file = key,
                            .ca_file = t->ca_file,
                            .crl_file = t->crl_file,
                            .allowed_cn = t->allowed_cn,
                            .allowed_host = t->allowed_host,
                            .cipher_suites = o->cipher_suites,
                            .min_version = o->tls_min_version,
                            .max_version = o->tls_max_version};
    bool for_peers = t == &o->peer_tls;
    conf.calls_peers = for_peers && (t->client_cert_file[0] == '\0' || cert == t->client_cert_file);
    if (cert != t->cert_file && cert != t->client_cert_file) /* it was made here */
        conf.remedy = renews_itself(o, for_peers)
                          ? "Restart the member, which then renews this certificate."
                          : "Delete the file and restart the server, which then makes a new one. "
                            "Give that to all who trust the old one.";
    if (tls_new(out, &conf, e) == 0)
        return 0;
    if (e->code == -EACCES) {
        char cure[ERR_TEXT_BYTES];
        snprintf(cure, sizeof(cure),
                 "; add user %u to the file's group, and let that group read it. Use chown only if "
                 "no other program reads the file",
                 geteuid());
        err_add(e, cure);
    }
    /* The https URL is why these files are needed. */
    return for_peers ? OPTIONS_BLAME(o, listen_peer_urls, e)
                     : OPTIONS_BLAME(o, listen_client_urls, e);
}

static int make_side(const struct options *o, const struct url_list *urls, const char *name,
                     char **cert, char **key, struct err *e)
{
    char *dir = fixture(o, name, "");
    int rv = make_certificate(dir, o, urls, e);
    mem_free(dir);
    *cert = fixture(o, name, "cert.pem");
    *key = fixture(o, name, "key.pem");
    return rv;
}

static int start_clients(struct secure *s, const struct options *o, struct err *e)
{
    const struct options_tls *t = &o->client_tls;
    char *cert = NULL, *key = NULL;
    int rv = 0;
    if (!has_https(&o->listen_client))
        return 0;
    if (t->cert_file[0] == '\0')
        rv = make_side(o, &o->listen_client, "client", &cert, &key, e);
    if (rv == 0)
        rv = open_side(&s->clients, o, t, "client", cert != NULL ? cert : t->cert_file,
                       key != NULL ? key : t->key_file, e);
    mem_free(cert);
    mem_free(key);
    return rv;
}

struct peer_trust secure_trust(const struct options *o)
{
    const struct options_tls *t = &o->peer_tls;
    bool other = t->client_cert_file[0] != '\0';
    return (struct peer_trust){.cert_file = other ? t->client_cert_file : t->cert_file,
                               .key_file = other ? t->client_key_file : t->key_file,
                               .ca_file = t->ca_file,
                               .crl_file = t->crl_file,
                               .allowed_cn = t->allowed_cn,
                               .only_tls12 = strcmp(o->tls_max_version, "TLS1.2") == 0,
                               .only_tls13 = strcmp(o->tls_min_version, "TLS1.3") == 0,
                               .anybody =
                                   t->auto_tls && t->cert_file[0] == '\0' && t->ca_file[0] == '\0'};
}

/* Calls to peers take certificates whatever this member listens on. */
static int start_peers(struct secure *s, const struct options *o, struct err *e)
{
    const struct options_tls *t = &o->peer_tls;
    const char *cert = t->cert_file, *key = t->key_file;
    int rv = 0;
    s->trust = secure_trust(o);
    if (t->auto_tls && cert[0] == '\0') {
        rv = make_side(o, &o->listen_peer, "peer", &s->own_cert, &s->own_key, e);
        cert = s->own_cert;
        key = s->own_key;
    }
    if (rv == 0 && has_https(&o->listen_peer))
        rv = open_side(&s->peers, o, t, "peer", cert, key, e);
    if (rv == 0 && t->client_cert_file[0] != '\0')
        rv = open_side(&s->calls, o, t, "peer", t->client_cert_file, t->client_key_file, e);
    if (s->calls == NULL) {
        s->trust.cert_file = cert;
        s->trust.key_file = key;
    }
    s->trust.tls = s->calls != NULL ? s->calls : s->peers;
    return rv;
}

int secure_start(struct secure *s, const struct options *o, struct err *e)
{
    options_warn_tls(o, o->listen_peer.n == 0); /* only a proxy has no peer URL */
    int rv = start_clients(s, o, e);
    return rv == 0 ? start_peers(s, o, e) : rv;
}

static int check_side(const struct options *o, const struct options_tls *t, const char *name,
                      const char *cert, const char *key, struct err *e)
{
    struct tls *tls = NULL;
    int rv = cert[0] != '\0' ? open_side(&tls, o, t, name, cert, key, e) : 0;
    tls_free(tls);
    return rv;
}

int secure_check(const struct options *o, struct err *e)
{
    const struct options_tls *c = &o->client_tls, *p = &o->peer_tls;
    int rv =
        has_https(&o->listen_client) ? check_side(o, c, "client", c->cert_file, c->key_file, e) : 0;
    if (rv == 0 && has_https(&o->listen_peer))
        rv = check_side(o, p, "peer", p->cert_file, p->key_file, e);
    return rv == 0 ? check_side(o, p, "peer", p->client_cert_file, p->client_key_file, e) : rv;
}

bool secure_has_files(const struct secure *s)
{
    return s->clients != NULL || s->peers != NULL || s->calls != NULL;
}

static void add_expiry(struct secure_expiries *list, struct tls_expiry expiry)
{
    for (unsigned i = 0; i < list->n; i++) {
        if (strcmp(list->files[i].file, expiry.file) == 0) {
            tls_expiry_limit(&list->files[i], expiry);
            return;
        }
    }
    if (expiry.file[0] != '\0')
        list->files[list->n++] = expiry;
}

struct secure_expiries secure_expiries(const struct secure *s)
{
    struct tls *const all[] = {s->clients, s->peers, s->calls};
    struct secure_expiries list = {0};
    for (size_t i = 0; i < CP_COUNT(all); i++) {
        if (all[i] != NULL) {
            add_expiry(&list, tls_expiry(all[i], TLS_CERT));
            add_expiry(&list, tls_expiry(all[i], TLS_CA));
        }
    }
    return list;
}

struct tls_expiry secure_first_expiry(const struct secure *s)
{
    struct secure_expiries list = secure_expiries(s);
    struct tls_expiry first = list.files[0];
    for (unsigned i = 1; i < list.n; i++)
        if (list.files[i].end_s < first.end_s)
            first = list.files[i];
    return first;
}

void secure_refresh(const struct secure *s, bool anyway)
{
    if (s->clients != NULL)
        tls_refresh(s->clients, anyway);
    if (s->peers != NULL)
        tls_refresh(s->peers, anyway);
    if (s->calls != NULL)
        tls_refresh(s->calls, anyway);
}

void secure_stop(struct secure *s)
{
    tls_free(s->clients);
    tls_free(s->peers);
    tls_free(s->calls);
    mem_free(s->own_cert);
    mem_free(s->own_key);
    *s = (struct secure){0};
}
