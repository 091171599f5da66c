/* visit: a client's connection. Its certificate is verified inside the handshake, so that nobody
 * without a good one gets to speak HTTP. */
#include "net/tls/names.h"
#include "net/tls/tls_priv.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/num.h"

#include <errno.h>
#include <gnutls/x509.h>
#include <netdb.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>

#define VERSION_1_2 0x0303 /* in a hello */

/* A list that should have been renewed still says who is out, and a lack of news shuts nobody out:
 * as etcd. */
#define BEARABLE                                                                                   \
    ((unsigned)GNUTLS_CERT_REVOCATION_DATA_SUPERSEDED |                                            \
     (unsigned)GNUTLS_CERT_REVOCATION_DATA_ISSUED_IN_FUTURE)

static void address_of(const struct tls_visit *v, char *out, size_t room)
{
    struct sockaddr_storage a;
    socklen_t len = sizeof(a);
    char host[NI_MAXHOST], port[NI_MAXSERV];

    out[0] = '\0';
    if (getpeername(v->fd, (struct sockaddr *)&a, &len) == 0 &&
        getnameinfo((struct sockaddr *)&a, len, host, sizeof(host), port, sizeof(port),
                    NI_NUMERICHOST | NI_NUMERICSERV) == 0)
        snprintf(out, room, "%.64s:%.8s", host, port);
}

#define LATELY_S 5 /* a member that is refused calls again within a second */

/* Never 0. */
static int64_t seconds_now(void)
{
    return (int64_t)(clock_mono_ns(&clock_system) / (uint64_t)NS_PER_S) + 1;
}

bool tls_refuses_lately(struct tls *t)
{
    int64_t last_s = atomic_load_explicit(&t->refusal_s, memory_order_relaxed);

    return last_s != 0 && seconds_now() - last_s <= LATELY_S;
}

/* At most one line a second: anybody can cause them. */
static void tell_refusal(const struct tls_visit *v, const char *why)
{
    struct tls *t = v->tls;
    int64_t now_s = seconds_now();
    int64_t last_s = atomic_load_explicit(&t->refusal_s, memory_order_relaxed);
    char from[80];

    if (last_s == now_s || !atomic_compare_exchange_strong(&t->refusal_s, &last_s, now_s)) {
        atomic_fetch_add_explicit(&t->unsaid, 1, memory_order_relaxed);
        return;
    }
    address_of(v, from, sizeof(from));
    log_warn("tls.refused", LOG_S("side", t->conf.side), LOG_S("from", from), LOG_S("reason", why),
             LOG_U("others", atomic_exchange_explicit(&t->unsaid, 0, memory_order_relaxed)));
}

static bool read_leaf(gnutls_session_t session, gnutls_x509_crt_t *out)
{
    unsigned n = 0;
    const gnutls_datum_t *chain = gnutls_certificate_get_peers(session, &n);

    if (chain == NULL || n == 0 || gnutls_x509_crt_init(out) < 0)
        return false;
    if (gnutls_x509_crt_import(*out, &chain[0], GNUTLS_X509_FMT_DER) == 0)
        return true;
    gnutls_x509_crt_deinit(*out);
    return false;
}

/* Gives the common name of the client's certificate, or NULL. */
static char *read_cn(gnutls_session_t session)
{
    gnutls_x509_crt_t leaf;
    char name[NAME_BYTES];

    if (!read_leaf(session, &leaf))
        return NULL;

    bool found = names_read_common(leaf, name);

    gnutls_x509_crt_deinit(leaf);
    return found ? mem_strdup(name) : NULL;
}

static bool has_cn(gnutls_session_t session, const char *names)
{
    char *cn = read_cn(session);
    bool fits = cn != NULL && names_has(names, cn);

    mem_free(cn);
    return fits;
}

/* What a good certificate may still not be. */
static const char *misfit(const struct tls_visit *v)
{
    const struct tls_conf *conf = &v->tls->conf;
    const char *why = NULL;

    if (conf->allowed_cn[0] != '\0' && !has_cn(v->session, conf->allowed_cn))
        why = "its common name is not the allowed one";
    if (conf->allowed_host[0] != '\0' && why == NULL) {
        const char *hosts = conf->allowed_host;
        char host[NAME_BYTES];
        gnutls_x509_crt_t leaf;

        if (!read_leaf(v->session, &leaf))
            return "the certificate cannot be read";
        why = "it is not for the allowed host";
        while (why != NULL && names_next(&hosts, host))
            if (gnutls_x509_crt_check_hostname(leaf, host) != 0)
                why = NULL;
        gnutls_x509_crt_deinit(leaf);
    }
    return why;
}

/* NULL: the client may come in. Else why not, in OUT or as a constant. */
static const char *objection(const struct tls_visit *v, char *out, size_t room)
{
    gnutls_typed_vdata_st purpose = {.type = GNUTLS_DT_KEY_PURPOSE_OID,
                                     .data = (unsigned char *)(uintptr_t)GNUTLS_KP_TLS_WWW_CLIENT};
    unsigned status = 0;
    int rc = gnutls_certificate_verify_peers(v->session, &purpose, 1, &status);

    if (rc == GNUTLS_E_NO_CERTIFICATE_FOUND)
        return "the client did not provide a certificate";
    if (rc < 0)
        return gnutls_strerror(rc);
    if ((status & ~(BEARABLE | (unsigned)GNUTLS_CERT_INVALID)) == 0 && (status & BEARABLE) != 0)
        status = 0;
    if (status != 0) {
        gnutls_datum_t words = {.data = NULL};

        if (gnutls_certificate_verification_status_print(status, GNUTLS_CRT_X509, &words, 0) == 0)
            snprintf(out, room, "%s", (const char *)words.data);
        else
            snprintf(out, room, "the certificate is not trusted");
        gnutls_free(words.data);
        return out;
    }
    return misfit(v);
}

static bool is_welcome(const struct tls_visit *v)
{
    char words[256];
    const char *why = objection(v, words, sizeof(words));

    if (why != NULL)
        tell_refusal(v, why);
    return why == NULL;
}

static int on_verify(gnutls_session_t session)
{
    struct tls_visit *v = gnutls_session_get_ptr(session);

    v->verified = is_welcome(v);
    return v->verified ? 0 : GNUTLS_E_CERTIFICATE_ERROR;
}

/* gnutls would tell a client of an old version that no cipher fits. */
static int on_hello(gnutls_session_t session, unsigned type, unsigned when, unsigned incoming,
                    const gnutls_datum_t *msg)
{
    struct tls_visit *v = gnutls_session_get_ptr(session);

    (void)type;
    (void)when;
    (void)incoming;
    v->old_version = msg->size >= 2 && (msg->data[0] << 8 | msg->data[1]) < VERSION_1_2;
    return 0;
}

static int on_server_name(gnutls_session_t session, const unsigned char *name, size_t bytes)
{
    (void)session;
    (void)name;
    (void)bytes;
    return 0;
}

/* gnutls ends the handshake if the client calls us by a name with an underscore, such as db_1. We
 * have one certificate and no use for the name, so we put our own reader in front of gnutls's.
 *
 * The extension has the number 0, for which gnutls takes no other reader. But it checks an int and
 * keeps 16 bits of it. If a later version refuses this, only such names fail again. */
static void ignore_server_name(gnutls_session_t session)
{
    (void)gnutls_session_ext_register(session, "server name", 0x10000, GNUTLS_EXT_MANDATORY,
                                      on_server_name, NULL, NULL, NULL, NULL, 0);
}

/* ---- gnutls reads and writes memory ---- */

static ssize_t pull(gnutls_transport_ptr_t visit, void *out, size_t max)
{
    struct tls_visit *v = visit;
    size_t n = num_min(v->records.len, max);

    if (n == 0) {
        gnutls_transport_set_errno(v->session, EAGAIN);
        return -1;
    }
    memcpy(out, v->records.ptr, n);
    v->records = span_from(v->records, n);
    return (ssize_t)n;
}

static int can_pull(gnutls_transport_ptr_t visit, unsigned wait_ms)
{
    const struct tls_visit *v = visit;

    (void)wait_ms;
    return v->records.len > 0;
}

static ssize_t push(gnutls_transport_ptr_t visit, const void *bytes, size_t n)
{
    struct tls_visit *v = visit;

    buf_add(&v->output, bytes, n);
    return (ssize_t)n;
}

/* ---- the visit ---- */

struct tls_visit *tls_visit_begin(struct tls *t, int fd)
{
    static const gnutls_datum_t protocols[] = {{(unsigned char *)(uintptr_t)"http/1.1", 8},
                                               {(unsigned char *)(uintptr_t)"http/1.0", 8}};
    gnutls_session_t session;

    if (gnutls_init(&session, GNUTLS_SERVER | GNUTLS_NONBLOCK) < 0)
        return NULL;

    struct tls_visit *v = mem_alloc(sizeof(*v));

    *v = (struct tls_visit){.tls = t, .set = tls_current(t), .session = session, .fd = fd};
    if (gnutls_priority_set(session, t->priority) < 0 ||
        gnutls_session_ticket_enable_server(session, &t->tickets) < 0 ||
        gnutls_alpn_set_protocols(session, protocols, CP_COUNT(protocols), 0) < 0 ||
        gnutls_credentials_set(session, GNUTLS_CRD_CERTIFICATE, v->set->credentials) < 0) {
        tls_visit_end(v);
        return NULL;
    }
    ignore_server_name(session);
    gnutls_session_set_ptr(session, v);
    gnutls_transport_set_ptr(session, v);
    gnutls_transport_set_pull_function(session, pull);
    gnutls_transport_set_pull_timeout_function(session, can_pull);
    gnutls_transport_set_push_function(session, push);
    gnutls_handshake_set_hook_function(session, GNUTLS_HANDSHAKE_CLIENT_HELLO, GNUTLS_HOOK_PRE,
                                       on_hello);
    if (v->set->has_authorities) {
        /* Not "require": on_verify is to log a client that has none. */
        gnutls_certificate_server_set_request(session, GNUTLS_CERT_REQUEST);
        gnutls_session_set_verify_function(session, on_verify);
    }
    return v;
}

void tls_visit_end(struct tls_visit *v)
{
    if (v == NULL)
        return;
    gnutls_deinit(v->session);
    set_unref(v->set);
    buf_fini(&v->input);
    buf_fini(&v->output);
    mem_free(v->cn);
    mem_free(v);
}

/* Returns 1 when the handshake is done, or an error of gnutls. */
static ssize_t shake_hands(struct tls_visit *v)
{
    int rc = gnutls_handshake(v->session);

    if (rc < 0)
        return rc != GNUTLS_E_AGAIN && v->old_version ? GNUTLS_E_UNSUPPORTED_VERSION_PACKET : rc;
    if (v->set->has_authorities) {
        /* gnutls does not verify a resumed session, whose certificate may be revoked by now. */
        if (!v->verified && !is_welcome(v))
            return GNUTLS_E_CERTIFICATE_ERROR;
        v->cn = read_cn(v->session);
    }
    v->state = TLS_OPEN;
    return 1;
}

/* Returns the bytes of one record, 0 at the client's end, or an error of gnutls. */
static ssize_t read_record(struct tls_visit *v)
{
    char bytes[TLS_RECORD_BYTES];
    ssize_t n = gnutls_record_recv(v->session, bytes, sizeof(bytes));

    if (n > 0)
        buf_add(&v->input, bytes, (size_t)n);
    return n;
}

static bool has_unread(const struct tls_visit *v)
{
    return v->records.len > 0 || gnutls_record_check_pending(v->session) > 0;
}

/* Does RC end the client's input without an error? Then the requests before it count. */
static bool is_orderly_end(const struct tls_visit *v, ssize_t rc)
{
    if (v->state != TLS_OPEN)
        return false;
    /* Java sends this alert before each close. In TLS 1.3, gnutls takes all alerts as fatal. */
    if (rc == GNUTLS_E_FATAL_ALERT_RECEIVED)
        return gnutls_alert_get(v->session) == GNUTLS_A_USER_CANCELED;
    return rc == 0 || rc == GNUTLS_E_REHANDSHAKE; /* we do not renegotiate */
}

/* Three of gnutls's errors that are not fatal can occur here: AGAIN, WARNING_ALERT_RECEIVED and
 * REHANDSHAKE. The others need a signal, DTLS, heartbeats, or a second handshake. */
void tls_visit_decrypt(struct tls_visit *v, struct span records)
{
    v->records = records;
    while (v->state == TLS_HANDSHAKE || (v->state == TLS_OPEN && has_unread(v))) {
        size_t before = v->records.len;
        ssize_t rc = v->state == TLS_HANDSHAKE ? shake_hands(v) : read_record(v);

        /* gnutls also says "again" after a record that is not for us, such as a new key. */
        if (rc > 0 || rc == GNUTLS_E_WARNING_ALERT_RECEIVED ||
            (rc == GNUTLS_E_AGAIN && v->records.len < before))
            continue;
        if (rc == GNUTLS_E_AGAIN && before == 0)
            break;
        v->state = is_orderly_end(v, rc) ? TLS_ENDED : TLS_FAILED;
        if (rc < 0 && rc != GNUTLS_E_FATAL_ALERT_RECEIVED)
            (void)gnutls_alert_send_appropriate(v->session, (int)rc); /* a courtesy */
    }
    v->records = (struct span){0};
}

void tls_visit_encrypt(struct tls_visit *v, struct span bytes)
{
    CP_ASSERT(v->state != TLS_HANDSHAKE);
    while (bytes.len > 0 && v->state != TLS_FAILED) {
        ssize_t n = gnutls_record_send(v->session, bytes.ptr, bytes.len);

        if (n > 0)
            bytes = span_from(bytes, (size_t)n);
        else
            v->state = TLS_FAILED;
    }
}

void tls_visit_bye(struct tls_visit *v)
{
    if (v->state == TLS_OPEN || v->state == TLS_ENDED)
        (void)gnutls_bye(v->session, GNUTLS_SHUT_WR); /* the end of the socket says it, too */
}
