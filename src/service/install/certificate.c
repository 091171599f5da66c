#include "service/install/certificate.h"

#include "base/clock.h"
#include "base/listen.h"
#include "base/log.h"
#include "net/tls/compare.h"
#include "server/serve/secure.h"

#include <errno.h>
#include <sys/time.h>
#include <unistd.h>

#define CERT_FILE SETTINGS_DIR "/cert.pem"
#define RELOAD_S  30
#define CONNECT_S 2
#define PAUSE_MS  500

static bool is_cert_file(const char *path)
{
    return file_id_is_at(file_id_of(path), CERT_FILE);
}

static int check_uses(struct host *h, const struct secure *s)
{
    struct tls *const uses[] = {s->clients, s->peers, s->calls};
    bool is_used = false;

    for (size_t i = 0; i < CP_COUNT(uses); i++) {
        if (uses[i] == NULL)
            continue;

        struct tls_verdict verdict = tls_verdict(uses[i], TLS_CERT);

        if (!is_cert_file(verdict.file))
            continue;
        is_used = true;
        if (verdict.fault != NULL)
            return HOST_REFUSE(h, "the new cert.pem would not work here, because %s. %s",
                               verdict.fault->reason, verdict.fault->remedy);
    }
    if (is_used)
        return 0;
    HOST_REFUSE(h, "the settings of this host do not use " CERT_FILE);
    return host_advise(h, "Is this the right host? A new member needs all of its files.");
}

int certificate_check(struct host *h)
{
    struct secure s = {0};
    int rv = service_user_enter(&h->user, &h->err);

    log_set_level(LOG_ERROR); /* the refusal says the same as a warning would */
    if (rv == 0 && secure_open_files(&s, &h->options, &h->err) != 0) {
        err_wrap(&h->err, "%s could not use the new files", h->options.name);
        rv = host_advise(h, "%s",
                         h->err.code == -ENOENT
                             ? "Put that file on this host, or add it to those that you send."
                             : "Are these the right host and files?");
    }
    if (rv == 0)
        rv = check_uses(h, &s);
    secure_stop(&s);
    service_user_leave(&h->user);
    return rv;
}

static bool find_listener(const struct url_list *urls, const struct options_tls *tls,
                          struct listen_at *out)
{
    for (unsigned i = 0; i < urls->n; i++) {
        if (urls->tls[i] && is_cert_file(tls->cert_file)) {
            *out = (struct listen_at){urls->host[i], urls->port[i], .flag = ""};
            return true;
        }
    }
    return false;
}

static bool is_shown(const struct listen_address *address, struct span chain)
{
    const struct timeval limit = {.tv_sec = CONNECT_S};
    int fd = socket(address->at.ss_family, SOCK_STREAM | SOCK_CLOEXEC, 0);

    if (fd < 0)
        return false;

    bool shows = setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof(limit)) == 0 &&
                 connect(fd, (const struct sockaddr *)&address->at, address->len) == 0 &&
                 tls_compare_is_shown(fd, chain);

    close(fd);
    return shows;
}

static int wait_at(struct host *h, const struct listen_at *listener, struct span chain)
{
    struct listen_address addresses[LISTEN_ADDRESSES];
    int n = listen_resolve(listener, addresses, CP_COUNT(addresses), &h->err);
    uint64_t end_ms = clock_mono_ms() + RELOAD_S * UINT64_C(1000);

    if (n < 0)
        return n;
    for (; clock_mono_ms() < end_ms; clock_sleep_ms(PAUSE_MS))
        for (int i = 0; i < n; i++)
            if (is_shown(&addresses[i], chain))
                return 0;
    HOST_REFUSE(h,
                "the files are installed, but after %d seconds the server does not show the new "
                "certificate",
                RELOAD_S);
    return host_advise(h, "journalctl -u copse -n 20 shows its messages.");
}

/* Prefers the peer port, which is reloaded last, and which copse.socket does not replace. */
int certificate_wait(struct host *h, struct span chain)
{
    const struct options *o = &h->options;
    struct listen_at listener;

    if (chdir(h->process.directory) != 0) /* the settings may name files from there */
        return err_sys(&h->err, errno, "change to %s", h->process.directory);
    if (!find_listener(&o->listen_peer, &o->peer_tls, &listener) &&
        !find_listener(&o->listen_client, &o->client_tls, &listener)) {
        printf("%s has the certificate, but shows it on none of its ports.\n", o->name);
        return 0;
    }

    int rv = wait_at(h, &listener, chain);

    if (rv == 0)
        printf("%s uses this certificate.\n", o->name);
    return rv;
}
