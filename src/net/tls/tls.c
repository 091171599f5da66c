/* tls: the current set of files, and when it is replaced. Sessions keep the set they began with.
 * Changes are found with stat, not inotify: certificates are replaced by renaming, behind chains of
 * links, and on file systems that report no changes. */
#include "net/tls/tls_priv.h"

#include "base/buf.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/mem.h"

#include <string.h>

#define DAY_S 86400

static const char *path_of(const struct tls *t, unsigned file)
{
    const char *const paths[TLS_FILES] = {t->conf.cert_file, t->conf.key_file, t->conf.ca_file,
                                          t->conf.crl_file};

    return paths[file];
}

static void look(const struct tls *t, struct stat out[TLS_FILES])
{
    memset(out, 0, TLS_FILES * sizeof(out[0]));
    for (unsigned i = 0; i < TLS_FILES; i++) {
        if (path_of(t, i)[0] != '\0')
            (void)stat(path_of(t, i), &out[i]); /* zero for one that is missing */
    }
}

static bool is_same(const struct stat *a, const struct stat *b)
{
    return a->st_dev == b->st_dev && a->st_ino == b->st_ino && a->st_size == b->st_size &&
           a->st_mtim.tv_sec == b->st_mtim.tv_sec && a->st_mtim.tv_nsec == b->st_mtim.tv_nsec;
}

static bool has_changed(const struct tls *t)
{
    struct stat now[TLS_FILES];

    look(t, now);
    for (unsigned i = 0; i < TLS_FILES; i++) {
        if (!is_same(&now[i], &t->seen[i]))
            return true;
    }
    return false;
}

struct tls_set *tls_current(struct tls *t)
{
    pthread_mutex_lock(&t->lock);

    struct tls_set *s = t->set;

    atomic_fetch_add_explicit(&s->refs, 1, memory_order_relaxed);
    pthread_mutex_unlock(&t->lock);
    return s;
}

struct tls_set *tls_hold(struct tls *t)
{
    atomic_store_explicit(&t->was_held, true, memory_order_relaxed);
    return tls_current(t);
}

bool tls_was_held(struct tls *t)
{
    return atomic_load_explicit(&t->was_held, memory_order_relaxed);
}

void tls_let_go(struct tls_set *s)
{
    set_unref(s);
}

struct tls_verdict tls_verdict(struct tls *t, enum tls_file which)
{
    pthread_mutex_lock(&t->lock);

    struct tls_verdict v = which == TLS_CERT ? t->verdicts.cert : t->verdicts.ca;

    pthread_mutex_unlock(&t->lock);
    return v;
}

void tls_trouble(struct tls *t, struct buf *out)
{
    pthread_mutex_lock(&t->lock);
    buf_span(out, span_of(t->trouble));
    pthread_mutex_unlock(&t->lock);
}

bool tls_verdict_is_bad(const struct tls_verdict *v)
{
    return v->is_held_back || v->grade >= TLS_REFUSED;
}

static int64_t wall_s(void)
{
    return clock_wall_ns(&clock_system) / NS_PER_S;
}

/* How near the end is: 1 for soon, 2 for soon and within a week, 3 for over. */
static unsigned urgency(struct tls_expiry expiry, int64_t now_s)
{
    if (expiry.soon_s == TLS_NEVER)
        return 0;
    return expiry.soon_s < now_s ? 3 : expiry.soon_s - now_s < 7 * DAY_S ? 2 : 1;
}

static void warn_of_expiry(struct tls *t, enum tls_file which, int64_t now_s)
{
    struct tls_verdict v = tls_verdict(t, which);
    unsigned level = urgency(v.expiry, now_s);

    if (level > t->warned[which] && level == 3)
        log_error("tls.expired", LOG_S("side", t->conf.side), LOG_S("file", v.file),
                  LOG_S("do", v.renewal));
    else if (level > t->warned[which])
        log_warn("tls.expires", LOG_S("side", t->conf.side), LOG_S("file", v.file),
                 LOG_I("days", (v.expiry.soon_s - now_s) / DAY_S), LOG_S("do", v.renewal));
    t->warned[which] = level;
}

static void warn_of_fault(const struct tls *t, const struct tls_verdict *v)
{
    const char *effect = "handshakes fail";

    if (v->is_held_back)
        effect = "it is held back until the old certificate fails too, or until a restart";
    else if (v->grade == TLS_DOUBTFUL || v->grade == TLS_UNLISTED)
        effect = "handshakes may fail";
    else if (!tls_verdict_is_bad(v))
        return;
    log_warn(v->fault->event, LOG_S("file", v->file), LOG_S("side", t->conf.side),
             LOG_S("reason", v->fault->reason), LOG_S("effect", effect),
             LOG_S("do", v->fault->remedy));
}

static struct verdicts judge(const struct tls *t, struct tls_set *fresh, int64_t now_s)
{
    if (t->conf.serves)
        fresh->listener_fault = verdict_try_listener(fresh, t->priority);
    return verdict_judge(fresh, &t->conf, now_s);
}

/* Replaces *FRESH, whose certificate fails, by a set with the old certificate and the new CA file
 * and CRL, if that works and is better. */
static void hold_back(const struct tls *t, struct tls_set **fresh, struct verdicts *verdicts)
{
    struct err told; /* by the reading of *FRESH */
    struct tls_set *kept = set_read(&t->conf, t->set, true, &told);

    if (kept == NULL)
        return;

    struct verdicts old = judge(t, kept, verdicts->from_s);

    if (old.cert.grade > TLS_UNLISTED || old.cert.grade >= verdicts->cert.grade) {
        set_unref(kept);
        return;
    }
    old.cert.is_held_back = true;
    old.cert.fault = verdicts->cert.fault;
    if (verdicts->until_s < old.until_s)
        old.until_s = verdicts->until_s;
    set_unref(*fresh);
    *fresh = kept;
    *verdicts = old;
}

/* Takes over FRESH. IS_NEWS: logs its fault even if that has not changed. */
static void put_in_use(struct tls *t, struct tls_set *fresh, bool is_news, int64_t now_s)
{
    struct verdicts verdicts = judge(t, fresh, now_s);
    struct tls_set *old = t->set;

    if (old != NULL && verdicts.cert.grade > TLS_DOUBTFUL)
        hold_back(t, &fresh, &verdicts);
    if (is_news || verdicts.cert.fault != t->verdicts.cert.fault ||
        verdicts.cert.is_held_back != t->verdicts.cert.is_held_back)
        warn_of_fault(t, &verdicts.cert);
    pthread_mutex_lock(&t->lock);
    t->set = fresh;
    t->verdicts = verdicts;
    pthread_mutex_unlock(&t->lock);
    set_unref(old);
}

/* IS_NEWS: a file has changed, or somebody has asked. IS_DUE: the verdicts are out of date. */
static void read_again(struct tls *t, bool is_news, bool is_due, int64_t now_s)
{
    bool was_behind = t->trouble[0] != '\0' || t->verdicts.cert.is_held_back;
    struct err e;

    /* Before reading: a change meanwhile is found the next time. */
    look(t, t->seen);

    struct tls_set *fresh = set_read(&t->conf, t->set, false, &e);
    bool is_other_trouble = strcmp(t->trouble, e.text) != 0;

    pthread_mutex_lock(&t->lock);
    memcpy(t->trouble, e.text, sizeof(t->trouble));
    pthread_mutex_unlock(&t->lock);
    if (fresh != NULL && (is_news || is_due || is_other_trouble))
        put_in_use(t, fresh, is_news, now_s);
    else
        set_unref(fresh);
    if (e.code != 0 && (is_news || is_other_trouble))
        log_error("tls.reload", LOG_S("side", t->conf.side), LOG_S("error", e.text),
                  LOG_S("text", "what was read from that file before stays in use"),
                  LOG_S("do", "correct that file"));
    else if (e.code == 0 && !t->verdicts.cert.is_held_back && (is_news || was_behind))
        log_info("tls.reloaded", LOG_S("side", t->conf.side),
                 LOG_I("not_after", t->verdicts.cert.expiry.end_s));
}

void tls_refresh(struct tls *t, bool anyway)
{
    int64_t now_s = wall_s();
    bool is_news = anyway || has_changed(t);
    bool is_due = now_s < t->verdicts.from_s || now_s >= t->verdicts.until_s;

    /* A file that is wrong is tried each time, because stat does not show every remedy. */
    if (is_news || is_due || t->trouble[0] != '\0')
        read_again(t, is_news, is_due, now_s);
    warn_of_expiry(t, TLS_CERT, now_s);
    warn_of_expiry(t, TLS_CA, now_s);
}

static int set_priority(struct tls *t, struct err *e)
{
    char text[TLS_PRIORITY_BYTES];
    int rc = tls_priority(text, &t->conf, e);

    if (rc == 0 && gnutls_priority_init(&t->priority, text, NULL) < 0)
        rc = err_set(e, ERR_VERSION, "tls: this gnutls does not know all of %s", text);
    return rc;
}

int tls_new(struct tls **out, const struct tls_conf *conf, struct err *e)
{
    struct tls *t = mem_zalloc(sizeof(*t));

    t->conf = (struct tls_conf){.side = mem_strdup(conf->side),
                                .cert_file = mem_strdup(conf->cert_file),
                                .key_file = mem_strdup(conf->key_file),
                                .ca_file = mem_strdup(conf->ca_file),
                                .crl_file = mem_strdup(conf->crl_file),
                                .allowed_cn = mem_strdup(conf->allowed_cn),
                                .allowed_host = mem_strdup(conf->allowed_host),
                                .cipher_suites = mem_strdup(conf->cipher_suites),
                                .min_version = mem_strdup(conf->min_version),
                                .max_version = mem_strdup(conf->max_version),
                                .own_hosts =
                                    mem_strdup(conf->own_hosts != NULL ? conf->own_hosts : ""),
                                .is_for_peers = conf->is_for_peers,
                                .is_proxy = conf->is_proxy,
                                .serves = conf->serves,
                                .calls = conf->calls,
                                .meets_openssl = conf->meets_openssl,
                                .remedy = conf->remedy};
    pthread_mutex_init(&t->lock, NULL);

    look(t, t->seen);

    struct tls_set *first = set_priority(t, e) == 0 ? set_read(&t->conf, NULL, false, e) : NULL;
    int64_t now_s = wall_s();

    if (first == NULL) {
        tls_free(t);
        return e->code;
    }
    put_in_use(t, first, true, now_s);
    warn_of_expiry(t, TLS_CERT, now_s);
    warn_of_expiry(t, TLS_CA, now_s);
    *out = t;
    return 0;
}

void tls_free(struct tls *t)
{
    if (t == NULL)
        return;
    set_unref(t->set);
    if (t->priority != NULL)
        gnutls_priority_deinit(t->priority);
    pthread_mutex_destroy(&t->lock);

    const char *const strings[] = {t->conf.side,         t->conf.cert_file,     t->conf.key_file,
                                   t->conf.ca_file,      t->conf.crl_file,      t->conf.allowed_cn,
                                   t->conf.allowed_host, t->conf.cipher_suites, t->conf.min_version,
                                   t->conf.max_version,  t->conf.own_hosts};

    for (size_t i = 0; i < CP_COUNT(strings); i++)
        mem_free((void *)(uintptr_t)strings[i]);
    mem_free(t);
}
