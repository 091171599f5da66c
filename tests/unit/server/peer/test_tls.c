/* TLS between members: who is believed to be one, by those who call and by those who are called. */
#include "net/call/call.h"
#include "rig.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define CALL_MS 20000

/* Certificates that have signed themselves: each is an authority of its own. */
struct files {
    char dir[96], cert[128], key[128];
};

static void files_make(struct files *f, const char *host)
{
    struct err e;

    snprintf(f->dir, sizeof(f->dir), "%s/peer-tls-XXXXXX", P_tmpdir);
    ck_assert_ptr_nonnull(mkdtemp(f->dir));
    snprintf(f->cert, sizeof(f->cert), "%s/cert.pem", f->dir);
    snprintf(f->key, sizeof(f->key), "%s/key.pem", f->dir);
    ck_assert_msg(tls_self_signed(f->dir, &host, 1, 1, &e) == 0, "%s", e.text);
}

static void files_remove(struct files *f)
{
    unlink(f->cert);
    unlink(f->key);
    rmdir(f->dir);
}

static struct files own, other;

static void setup(void)
{
    files_make(&own, "127.0.0.1");
    files_make(&other, "127.0.0.1");
}

static void teardown(void)
{
    files_remove(&own);
    files_remove(&other);
}

TEST_DEFAULTS(.setup = setup, .teardown = teardown);

static struct tls *open_tls(const struct files *f, const char *ca, const char *cn)
{
    struct tls_conf conf = {.side = "peer",
                            .cert_file = f->cert,
                            .key_file = f->key,
                            .ca_file = ca,
                            .crl_file = "",
                            .allowed_cn = cn,
                            .allowed_host = "",
                            .cipher_suites = "",
                            .min_version = "",
                            .max_version = ""};
    struct tls *tls;
    struct err e;

    ck_assert_msg(tls_new(&tls, &conf, &e) == 0, "%s", e.text);
    return tls;
}

static struct peer_trust trust(const struct files *f, const char *ca)
{
    return (struct peer_trust){.cert_file = f != NULL ? f->cert : NULL,
                               .key_file = f != NULL ? f->key : NULL,
                               .ca_file = ca};
}

/* Status of a page of N, or 0 when the call failed. */
static long call(const struct node *n, const struct peer_trust *t, const char *host)
{
    struct call c;
    char url[64];

    snprintf(url, sizeof(url), "https://%s:%s", host, n->port);
    call_init(&c, t, url, "/version", 4096);

    long status = call_run(&c, CALL_MS) ? call_status(&c) : 0;

    call_fini(&c);
    return status;
}

TEST(members_speak_over_tls)
{
    struct tls *ta = open_tls(&own, other.cert, ""), *tb = open_tls(&other, own.cert, "");
    struct peer_trust from_a = trust(&own, other.cert), from_b = trust(&other, own.cert);

    node_init_tls(&a, 1, ta, &from_a);
    node_init_tls(&b, 2, tb, &from_b);
    node_open(&a);
    node_open(&b);
    node_meet(&a, &b);
    node_meet(&b, &a);
    for (uint64_t i = 0; i < 2000; i++) {
        node_send(&a, 2, frame_numbered(1, 2, i));
        node_send(&b, 1, frame_numbered(2, 1, i));
    }
    node_take_run(&a, 2, 0, 2000);
    node_take_run(&b, 1, 0, 2000);
    node_send(&a, 2, frame_sized(1, 2, 3000000));
    frame_free(node_take(&b));
    node_switch_urls_under_load(&a, &b);
    node_fini(&a);
    node_fini(&b);
    tls_free(ta);
    tls_free(tb);
}

TEST(strangers_are_refused)
{
    struct node n;

    struct tls *tls = open_tls(&own, other.cert, "");
    const struct peer_trust good = trust(&other, own.cert), nobody = trust(NULL, own.cert),
                            wrong = trust(&own, own.cert), mistrust = trust(&other, other.cert),
                            system = trust(&other, NULL);
    struct peer_trust blind = trust(&other, NULL);

    struct peer_trust named = good;

    blind.anybody = true;
    named.allowed_cn = "member";
    node_init_tls(&n, 1, tls, NULL);
    node_open(&n);
    ck_assert_int_eq(call(&n, &good, "127.0.0.1"), 200);
    ck_assert_int_eq(call(&n, &blind, "127.0.0.1"), 200);
    ck_assert_int_eq(call(&n, &nobody, "127.0.0.1"), 0);   /* shows nothing */
    ck_assert_int_eq(call(&n, &wrong, "127.0.0.1"), 0);    /* shows what nobody signed for */
    ck_assert_int_eq(call(&n, &mistrust, "127.0.0.1"), 0); /* wants another authority */
    ck_assert_int_eq(call(&n, &system, "127.0.0.1"), 0);   /* wants one of the system's */
    ck_assert_int_eq(call(&n, &good, "localhost"), 0);     /* wants another name */
    ck_assert_int_eq(call(&n, &named, "127.0.0.1"), 0);    /* wants a common name */
    ck_assert_int_eq(call(&n, &good, "127.0.0.1"), 200);
    node_fini(&n);
    tls_free(tls);

    /* A good certificate without the common name that is asked for. */
    tls = open_tls(&own, other.cert, "member");
    node_init_tls(&n, 1, tls, NULL);
    node_open(&n);
    ck_assert_int_eq(call(&n, &good, "127.0.0.1"), 0);
    node_fini(&n);
    tls_free(tls);
}

TEST(new_files_are_for_new_calls)
{
    struct node n;

    struct tls *tls = open_tls(&own, "", "");
    const struct peer_trust to_own = trust(NULL, own.cert), to_other = trust(NULL, other.cert);
    char kept[128];

    snprintf(kept, sizeof(kept), "%s/kept.pem", own.dir);
    ck_assert_int_eq(link(own.cert, kept), 0);

    const struct peer_trust to_kept = trust(NULL, kept);

    node_init_tls(&n, 1, tls, NULL);
    node_open(&n);
    ck_assert_int_eq(call(&n, &to_own, "127.0.0.1"), 200);
    ck_assert_int_eq(call(&n, &to_other, "127.0.0.1"), 0);
    /* The certificate alone does not fit the key: all stays as it was. */
    ck_assert_int_eq(rename(other.cert, own.cert), 0);
    ck_assert_int_eq(link(own.cert, other.cert), 0);
    tls_refresh(tls, false);
    ck_assert_int_eq(call(&n, &to_kept, "127.0.0.1"), 200);
    ck_assert_int_eq(rename(other.key, own.key), 0);
    tls_refresh(tls, false);
    ck_assert_int_eq(call(&n, &to_other, "127.0.0.1"), 200);
    ck_assert_int_eq(call(&n, &to_kept, "127.0.0.1"), 0);
    node_fini(&n);
    tls_free(tls);
    unlink(kept);
}

TEST(stalled_handshakes_hold_nobody_up)
{
    static const char begun[] = "\x16\x03\x01\x02";
    struct node n;
    int fds[16];

    struct tls *tls = open_tls(&own, "", "");
    const struct peer_trust good = trust(NULL, own.cert);

    node_init_tls(&n, 1, tls, NULL);
    node_open(&n);
    for (unsigned i = 0; i < CP_COUNT(fds); i++) {
        fds[i] = raw_dial(&n);
        raw_send(fds[i], begun, i % sizeof(begun));
    }
    ck_assert_int_eq(call(&n, &good, "127.0.0.1"), 200);
    node_fini(&n); /* cuts those that wait */
    for (unsigned i = 0; i < CP_COUNT(fds); i++)
        raw_wait_end(fds[i]);
    tls_free(tls);
}

TEST(plain_http_is_told_of_tls)
{
    struct node n;
    int fd;

    struct tls *tls = open_tls(&own, "", "");

    node_init_tls(&n, 1, tls, NULL);
    node_open(&n);
    fd = raw_dial(&n);
    raw_send(fd, "GET /version HTTP/1.1\r\n", 23);
    ck_assert_int_eq(raw_status(fd), 400);
    close(fd);
    node_fini(&n);
    tls_free(tls);
}
