/* The client's certificate, its key, and the CA that it trusts. */
#include "base/env.h"
#include "client/httpc/tls_files.h"
#include "client/session/session_priv.h"

#include <stdio.h>

/* COPSE_CERT_FILE and COPSE_KEY_FILE are settings of the server, too. A client beside it is given
 * them as well, perhaps without the right to read them, and seldom needs a certificate. */
static bool is_servers(const struct session *s)
{
    return session_option_or_variable(s, "cert-file", "CLIENT_CERT_FILE")[0] == '\0' &&
           session_option_or_variable(s, "key-file", "CLIENT_KEY_FILE")[0] == '\0' &&
           (env_text("COPSE_CERT_FILE")[0] != '\0' || env_text("COPSE_KEY_FILE")[0] != '\0');
}

static const char *file_of(const struct session *s, const char *option, const char *own,
                           const char *shared)
{
    const char *file = session_option_or_variable(s, option, own);

    return file[0] != '\0' ? file : session_variable(shared);
}

struct http_tls session_tls(const struct session *s, struct buf *left_out)
{
    struct http_tls tls = {
        .cert_file = file_of(s, "cert-file", "CLIENT_CERT_FILE", "CERT_FILE"),
        .key_file = file_of(s, "key-file", "CLIENT_KEY_FILE", "KEY_FILE"),
        .ca_file = "",
        .server_name = session_trusts_any_discovered(s) ? "" : session_given_domain(s),
    };

    if (is_servers(s) && tls_files_check(&tls, left_out) != 0)
        tls.cert_file = tls.key_file = "";
    tls.ca_file = file_of(s, "ca-file", "CLIENT_CA_FILE", "CA_FILE");
    return tls;
}

int session_check_tls(const struct session *s, struct buf *why)
{
    struct buf left_out = {0};
    struct http_tls tls = session_tls(s, &left_out);

    buf_fini(&left_out);
    return tls_files_check(&tls, why);
}

void session_tell_left_out(const struct session *s, struct buf *left_out)
{
    if (endpoints_count_https(&s->client.endpoints) > 0 && left_out->len > 0)
        fprintf(stderr,
                "COPSE_CERT_FILE and COPSE_KEY_FILE are left out: %s; the client's own are "
                "COPSE_CLIENT_CERT_FILE and COPSE_CLIENT_KEY_FILE\n",
                buf_cstr(left_out));
    buf_fini(left_out);
}
