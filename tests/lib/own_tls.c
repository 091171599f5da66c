#include "own_tls.h"

#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

struct tls *own_tls(bool asks_clients)
{
    static const char *const host = "127.0.0.1";
    char dir[] = P_tmpdir "/copse-test-tls-XXXXXX", cert[128], key[128];
    struct tls *tls;
    struct err e;

    ck_assert_ptr_nonnull(mkdtemp(dir));
    ck_assert_msg(tls_self_signed(dir, &host, 1, 1, &e) == 0, "%s", e.text);
    snprintf(cert, sizeof(cert), "%s/cert.pem", dir);
    snprintf(key, sizeof(key), "%s/key.pem", dir);

    const struct tls_conf conf = {.side = "client",
                                  .cert_file = cert,
                                  .key_file = key,
                                  .ca_file = asks_clients ? cert : "",
                                  .crl_file = "",
                                  .allowed_cn = "",
                                  .allowed_host = "",
                                  .cipher_suites = "",
                                  .min_version = "",
                                  .max_version = "",
                                  .serves = true};

    ck_assert_msg(tls_new(&tls, &conf, &e) == 0, "%s", e.text);
    unlink(cert);
    unlink(key);
    rmdir(dir);
    return tls;
}
